#pragma once

// Rows of methods.h: conditions, notifications and rolling restarts. A target is sent the conditions of all namespaces,
// so only a management token may set one. The handler of Condition.List judges each condition by its subject.
// clang-format off
#define STEPPE_CONDITION_METHODS(X) \
  X(ConditionList, "Condition.List", kRead, kLeader, ConditionListRequest, ConditionListReply, kNone, kClient, kSmall, kAnyToken) \
  X(JobOverview, "Job.Overview", kRead, kLeader, JobSpecificRequest, JobOverviewReply, kRequest, kClient, kSmall, kReadJob) \
  X(ChecklistGet, "Checklist.Get", kRead, kLeader, EmptyRequest, ChecklistReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ChecklistDismiss, "Checklist.Dismiss", kWrite, kLeader, ChecklistRequest, ChecklistReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(JobRights, "Job.Rights", kWrite, kLeader, JobRightsRequest, JobRightsReply, kJob, kClient, kJob, kReadJob, kPlanJob, kSubmitJob) \
  X(JobGrant, "Job.Grant", kWrite, kLeader, JobRightsRequest, JobRightsReply, kJob, kClient, kJob, kRegisterJob, kSubmitJob) \
  X(JobRevokeGrants, "Job.RevokeGrants", kWrite, kLeader, JobRightsRequest, JobRightsReply, kRequest, kClient, kSmall, kRegisterJob, kSubmitJob) \
  X(ServerReportDenials, "Server.ReportDenials", kWrite, kLeader, DenialReport, GenericReply, kNone, kServer, kJob, kManagement) \
  X(AgentRecentLog, "Agent.RecentLog", kRead, kNode, AgentLogRequest, AgentLogReply, kNone, kClient, kSmall, kAgentRead) \
  X(NotificationList, "Notification.List", kRead, kLeader, EmptyRequest, NotificationListReply, kNone, kClient, kSmall, kOperatorRead) \
  X(NotificationApply, "Notification.Apply", kWrite, kLeader, NotificationRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NotificationDelete, "Notification.Delete", kWrite, kLeader, NotificationRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NotificationTest, "Notification.Test", kWrite, kLeader, NotificationRequest, GenericReply, kNone, kClient, kScarce, kOperatorWrite) \
  X(RollingRestartGet, "RollingRestart.Get", kRead, kFresh, JobSpecificRequest, RollingRestartReply, kRequest, kClient, kSmall, kReadJob) \
  X(RollingRestartStart, "RollingRestart.Start", kWrite, kLeader, RollingRestartRequest, GenericReply, kRequest, kClient, kSmall, kAllocLifecycle) \
  X(RollingRestartCancel, "RollingRestart.Cancel", kWrite, kLeader, RollingRestartRequest, GenericReply, kRequest, kClient, kSmall, kAllocLifecycle) \
  X(ClientAllocRestart, "ClientAlloc.Restart", kWrite, kNode, AllocRestartRequest, GenericReply, kNone, kServer, kSmall, kManagement) \
  X(PeriodicNext, "Periodic.Next", kRead, kFresh, JobSpecificRequest, NextLaunchReply, kRequest, kClient, kSmall, kReadJob)
// clang-format on
