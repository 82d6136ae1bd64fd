// Rows of route.cc: a node's identity, and what it hands on when it leaves.
