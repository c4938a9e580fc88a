"""Preemption, which deletes lower-priority pods to make room for a pending pod.

The pending pod is then *nominated* to that node, so that pods of equal or lower priority don't take the room.
"""
