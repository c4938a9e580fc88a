"""Building blocks that only the old pictures use."""
