"""gRPC clients and servers on Unix sockets."""
