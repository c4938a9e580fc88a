"""Pictures of a machine and what pods ask of it: requests and limits, NUMA hints and their merge, CPUs, pressure."""
