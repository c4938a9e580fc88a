"""The simulator's I/O: gRPC over Unix sockets, real processes, and an in-memory replacement for both."""
