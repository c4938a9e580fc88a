"""Preemption, which deletes lower-priority pods from a node to make room for a pending pod.

The pending pod is then *nominated* to that node. The nomination keeps pods of equal or lower priority from taking the
room.
"""
