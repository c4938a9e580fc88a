"""Format objects the way kubectl does. Every printer takes objects in their JSON form."""
