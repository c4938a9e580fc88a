"""Old pictures that compare clusters and forks."""
