#pragma once

// Rows of methods.h: a node's identity, and what it hands on when it leaves.
// Allocations.DiskPiece asks for no capability: its request has a token for this one disk, which the servers gave to the
// node that takes it over.
// clang-format off
#define STEPPE_NODES_METHODS(X) \
  X(NodeDrainStatus, "Node.DrainStatus", kRead, kFresh, NodeSpecificRequest, NodeDrainStatusReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodeDrainSelf, "Node.DrainSelf", kWrite, kLeader, NodeDrainSelfRequest, NodeDrainStatusReply, kNone, kClient, kSmall, kNodeSelf) \
  X(NodeReplace, "Node.Replace", kWrite, kLeader, NodeReplaceRequest, NodeReplaceReply, kNone, kClient, kSmall, kNodeWrite) \
  X(AllocationsDiskPiece, "Allocations.DiskPiece", kRead, kNode, DiskPieceRequest, DiskPieceReply, kNone, kAnyone, kSmall) \
  X(ServerLeave, "Server.Leave", kWrite, kLeader, RaftPeerRequest, GenericReply, kNone, kServer, kSmall, kOperatorWrite) \
  X(NodeHistory, "Node.History", kRead, kFresh, NodeHistoryRequest, NodeHistoryReply, kNone, kClient, kBulk, kNodeSelf) \
  X(NodeAllocChanges, "Node.AllocChanges", kRead, kFresh, AllocChangesRequest, AllocChangesReply, kNone, kClient, kSmall, kNodeSelf) \
  X(AllocNextJob, "Alloc.NextJob", kRead, kFresh, NextJobRequest, NextJobReply, kNone, kClient, kSmall, kNodeSelf) \
  X(NodeFleet, "Node.Fleet", kRead, kFresh, EmptyRequest, FleetReply, kNone, kClient, kSmall, kNodeRead) \
  X(JobDevices, "Job.Devices", kRead, kFresh, JobDevicesRequest, JobDevicesReply, kRequest, kClient, kSmall, kReadJob) \
  X(JobRelease, "Job.Release", kWrite, kLeader, JobReleaseRequest, JobReleaseReply, kRequest, kClient, kSmall, kSubmitJob) \
  X(NodeMetaApplyMany, "NodeMeta.ApplyMany", kWrite, kLeader, NodesMetaRequest, NodesMetaReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeMetaQueue, "NodeMeta.Queue", kWrite, kLeader, NodeMetaApplyRequest, NodeMetaReply, kNone, kClient, kSmall, kNodeWrite) \
  X(NodeMetaQueued, "NodeMeta.Queued", kRead, kFresh, NodeMetaRequest, NodeMetaReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClientMetaApply, "ClientMeta.Apply", kWrite, kNode, NodeMetaApplyRequest, NodeMetaReply, kNone, kServer, kSmall, kManagement) \
  X(AllocationsPortForward, "Allocations.PortForward", kStream, kNode, PortForwardRequest, StreamReply, kObject, kClient, kSmall, kAllocExec) \
  X(ClientLinkRead, "ClientLink.Read", kRead, kNode, ClientLinkRequest, ClientLinkReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClientStatsReadings, "ClientStats.Readings", kRead, kNode, ClientStatsRequest, NodeReadings, kNone, kServer, kSmall, kManagement) \
  X(ClientStatsWeek, "ClientStats.Week", kRead, kNode, NodeWeekRequest, AgentReply, kNone, kClient, kSmall, kNodeRead) \
  X(AllocationsWeek, "Allocations.Week", kRead, kNode, AllocWeekRequest, AgentReply, kObject, kClient, kSmall, kReadJob) \
  X(NodeFleetReadings, "Node.FleetReadings", kRead, kLeader, FleetReadingsRequest, FleetReadingsReply, kNone, kClient, kSmall, kNodeRead) \
  X(NodeFleetMetrics, "Node.FleetMetrics", kRead, kLeader, FleetReadingsRequest, AgentReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClientHistoryRead, "ClientHistory.Read", kRead, kNode, ClientHistoryRequest, ClientHistoryReply, kNone, kClient, kSmall, kNodeRead) \
  X(ClientHistoryResolve, "ClientHistory.Resolve", kWrite, kNode, ClientHistoryResolveRequest, ClientHistoryReply, kNone, kClient, kSmall, kNodeWrite)
// clang-format on
