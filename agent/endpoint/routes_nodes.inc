// Rows of route.cc: a node's identity, and what it hands on when it leaves.
{kGet, "/v1/node/:node_id/drain", kNodeDrainStatus, kNone},
{kWrites, "/v1/node/:node_id/replace", kNodeReplace, kOptional},
