"""The pages of the website that need no Python in the browser. `generator` is the place to start reading."""
