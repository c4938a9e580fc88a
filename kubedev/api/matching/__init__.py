"""Match label selectors, node selectors and pod affinity terms against objects."""
