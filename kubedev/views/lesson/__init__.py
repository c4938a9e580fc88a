"""The scripts, styles and widget behind tours, questions, explorers and checks."""
