"""Pictures of what the scheduler decides: fits, scores, the cycle, its queue, victims."""
