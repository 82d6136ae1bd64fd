#pragma once

// Rows of methods.h: which node holds the data of each instance, and when an allocation may start.
// clang-format off
#define STEPPE_HOME_METHODS(X) \
  X(HomeReport, "Home.Report", kWrite, kLeader, HomeReportRequest, HomeReportReply, kNone, kClient, kBulk, kNodeSelf) \
  X(HomeWatch, "Home.Watch", kRead, kFresh, HomeWatchRequest, HomeWatchReply, kNone, kClient, kBulk, kNodeSelf) \
  X(AllocPredecessors, "Alloc.Predecessors", kRead, kFresh, PredecessorRequest, PredecessorReply, kNone, kClient, kSmall, kNodeSelf) \
  X(AllocStartOrder, "Alloc.StartOrder", kRead, kFresh, StartOrderRequest, StartOrderReply, kNone, kClient, kSmall, kNodeSelf) \
  X(HomeListOfJob, "Home.ListOfJob", kRead, kFresh, HomeListRequest, HomeListReply, kRequest, kClient, kSmall, kReadJob) \
  X(HomeListOfNode, "Home.ListOfNode", kRead, kFresh, HomeListRequest, HomeListReply, kNone, kClient, kSmall, kNodeRead) \
  X(HomeChange, "Home.Change", kWrite, kLeader, HomeChangeRequest, HomeListReply, kRequest, kClient, kSmall, kSubmitJob)
// clang-format on
