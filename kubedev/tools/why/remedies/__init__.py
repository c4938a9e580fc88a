"""Search for remedies. A remedy is one or more changes that together let an unschedulable pod fit.

`change` defines what a proposed change is, and `search` tests the proposals with the scheduler. Most of the other
modules propose changes for one type of problem.
"""
