"""What a lab's module is built from: tours, questions, explorers, exercises and scenarios.

Import these from `kubedev.lab`. `labs/docs/writing-a-lab.md` explains how to use them.
"""
