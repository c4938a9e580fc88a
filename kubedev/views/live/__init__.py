"""The live diagram that `Cluster.show` returns, and the sentences that describe a cluster's messages."""
