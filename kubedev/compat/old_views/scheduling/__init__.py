"""Old pictures of the scheduler."""
