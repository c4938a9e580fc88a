"""The device plugin and PodResources protocols, and the code generated from them."""
