"""Pictures of plugins and the device manager: registration, streams, allocation, restarts, duties."""
