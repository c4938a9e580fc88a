"""The pictures that the helpers in `old_lab` draw."""
