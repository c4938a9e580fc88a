"""What a `Lab` is made of: a run and its fork, its actions, what it is set up with, who follows it."""
