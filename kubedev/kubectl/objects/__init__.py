"""Convert the simulator's objects to the JSON that an API server would return for them."""
