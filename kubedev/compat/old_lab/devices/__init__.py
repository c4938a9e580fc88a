"""Experiments with plugins and the device manager, and what their exercises are checked for."""
