"""The parts of `Cluster`: its base class `Branches`, one mixin per topic, and their helpers."""
