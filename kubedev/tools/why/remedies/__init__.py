"""Search for changes that would let an unschedulable pod fit."""
