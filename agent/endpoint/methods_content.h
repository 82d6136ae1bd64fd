#pragma once

// Rows of methods.h: the content that the servers keep for jobs.
// clang-format off
#define STEPPE_CONTENT_METHODS(X) \
  X(ContentList, "Content.List", kRead, kLeader, ContentListRequest, ContentListReply, kRequest, kClient, kScarceJob, kReadJob) \
  X(ContentFind, "Content.Find", kRead, kFresh, ContentFindRequest, ContentFindReply, kRequest, kClient, kSmall, kReadJob, kSubmitJob, kRegisterJob) \
  X(ContentRead, "Content.Read", kRead, kFresh, ContentReadRequest, ContentReadReply, kRequest, kClient, kJob, kReadFs, kSubmitJob, kRegisterJob) \
  X(ContentWrite, "Content.Write", kWrite, kLeader, ContentWriteRequest, ContentWriteReply, kRequest, kClient, kJob, kSubmitJob, kRegisterJob) \
  X(ContentCommit, "Content.Commit", kWrite, kLeader, ContentCommitRequest, ContentCommitReply, kRequest, kClient, kJob, kSubmitJob, kRegisterJob) \
  X(ContentRemove, "Content.Remove", kWrite, kLeader, ContentRemoveRequest, GenericReply, kRequest, kClient, kSmall, kSubmitJob) \
  X(ContentFetch, "Content.Fetch", kRead, kFresh, ContentReadRequest, ContentReadReply, kNone, kClient, kJob, kNodeSelf) \
  X(ContentKeep, "Content.Keep", kWrite, kLeader, ContentKeepRequest, ContentKeepReply, kNone, kClient, kJob, kNodeSelf) \
  X(ContentShare, "Content.Share", kWrite, kLeader, ContentShareRequest, ContentShareReply, kNone, kClient, kBulk, kNodeSelf) \
  X(ContentCopy, "Content.Copy", kRead, kPeer, ContentReadRequest, ContentReadReply, kNone, kServer, kJob, kManagement) \
  X(ContentHold, "Content.Hold", kRead, kPeer, ContentHoldRequest, ContentHoldReply, kNone, kServer, kJob, kManagement)
// clang-format on
