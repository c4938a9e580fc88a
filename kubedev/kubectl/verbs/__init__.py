"""The kubectl commands. Each one takes a client, the parsed arguments and standard input, and returns its output."""
