"""The plugin's side of the device plugin API.

This package describes a plugin's life cycle and checks that a plugin follows the API's rules. It also has a simulated
driver for Dynamic Resource Allocation (DRA).
"""
