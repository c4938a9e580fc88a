"""Diagrams, graphs, tables and widgets that display a cluster's state.

There are two kinds of diagram:

- A `drawing.Diagram` is a still image. You make one by placing shapes at x and y coordinates on a `drawing.Canvas`.
  The labs use these. They are in the `diagrams` package, which is the place to add a new one.
- A `picture.Picture` is a list of shapes that can be animated. Each shape has a key that identifies it from one
  picture to the next. The diagram of `Cluster.show` is one of these, and so are the diagrams that `layout.py`
  arranges automatically.

Throughout this package, "the reader" is the person who takes the course.
"""
