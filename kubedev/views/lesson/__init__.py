"""The scripts, styles and widget for a lab's interactive cards.

There are five kinds of card: tours (diagrams that you step through), multiple-choice questions, explorers (diagrams
with controls), the results of checking an exercise, and the student's progress.
"""
