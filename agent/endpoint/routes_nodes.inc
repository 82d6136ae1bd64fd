// Rows of route.cc: a node's identity, and what it hands on when it leaves.
{kGet, "/v1/node/:node_id/drain", kNodeDrainStatus, kNone},
{kWrites, "/v1/node/:node_id/replace", kNodeReplace, kOptional},
{kGet, "/v1/client/history", kClientHistoryRead, kNone, kReply, "", "", "node_id"},
{kWrites, "/v1/client/history", kClientHistoryResolve, kJson, kReply, "", "", "node_id"},
{kGet, "/v1/nodes/edge", kNodeFleet, kNone, kField, "nodes"},
{kGet, "/v1/client/allocation/:alloc_id/port-forward", kAllocationsPortForward, kNone, kWebSocket, "", "", "port check"},
{kGet, "/v1/client/link", kClientLinkRead, kNone, kReply, "", "", "node_id"},
