"""The scripts, styles and widget for a lab's interactive cards.

There are four kinds of card: tours (diagrams that you step through), multiple-choice questions, explorers (diagrams
with controls), and the results of checking an exercise.
"""
