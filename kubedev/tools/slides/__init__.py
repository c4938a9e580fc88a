"""`kubedev slides`: build slide decks from the labs."""
