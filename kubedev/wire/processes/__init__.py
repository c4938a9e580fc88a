"""Run device plugins and containers as real processes or threads."""
