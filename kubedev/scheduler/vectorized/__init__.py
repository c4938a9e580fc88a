"""The vectorized implementation of filtering and scoring, which uses NumPy to evaluate all nodes at once.

The *reference implementation* is the code in `scheduler.filtering`, `scheduler.scoring` and the plugins. It checks
one node at a time and defines the correct result. With thousands of nodes, this package gives the same result about
100 times faster. No other part of the scheduler needs NumPy.

The entry point is `evaluator.VectorizedEvaluator`, which `cycle.schedule_one` uses for larger clusters. `table`
stores the nodes as arrays (columns) with one row per node. `filters`, `scores`, `spread` and `affinity` implement
the default plugins. A plugin that has no vectorized version is still called one node at a time, but only for the nodes
that haven't been filtered out yet.
"""
