"""Diagrams of the scheduler: placement, the scheduling cycle, preemption and the queue."""
