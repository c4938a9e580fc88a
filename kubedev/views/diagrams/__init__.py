"""The diagrams of the labs. Each is a function from a decision of the simulator to a `Diagram`."""
