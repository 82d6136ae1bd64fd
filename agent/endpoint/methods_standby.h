#pragma once

// Rows of methods.h: standby copies of homes, and failovers to them.
// clang-format off
#define STEPPE_STANDBY_METHODS(X) \
  X(StandbyList, "Standby.List", kRead, kFresh, StandbyListRequest, StandbyReply, kRequest, kClient, kSmall, kReadJob) \
  X(StandbyRefresh, "Standby.Refresh", kWrite, kLeader, StandbyChangeRequest, StandbyReply, kRequest, kClient, kSmall, kSubmitJob) \
  X(StandbyFailOver, "Standby.FailOver", kWrite, kLeader, StandbyChangeRequest, StandbyReply, kRequest, kClient, kSmall, kSubmitJob) \
  X(StandbyLease, "Standby.Lease", kWrite, kLeader, FailoverLeaseRequest, GenericReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ClientStandby, "ClientStandby.Order", kWrite, kNode, StandbyOrder, StandbyAnswer, kNone, kServer, kScarceJob, kManagement) \
  X(ClientStandbyConfirm, "ClientStandby.Confirm", kRead, kHere, CopyQuestion, GenericReply, kNone, kAnyone, kSmall)
// clang-format on
