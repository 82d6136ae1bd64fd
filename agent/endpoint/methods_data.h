#pragma once

// Rows of methods.h: logs, scheduled snapshots, and the data of host volumes.
// clang-format off
#define STEPPE_DATA_METHODS(X) \
  X(LogsSearch, "Logs.Search", kStream, kServer, OutputSearchRequest, StreamReply, kRequest, kClient, kSmall, kReadLogs, kReadFs) \
  X(LogsFailures, "Logs.Failures", kRead, kFresh, TaskFailureListRequest, TaskFailureListReply, kRequest, kClient, kSmall, kReadLogs, kReadFs) \
  X(LogsReportFailure, "Logs.ReportFailure", kWrite, kLeader, TaskFailureReport, GenericReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ClientLogsSearch, "ClientLogs.Search", kRead, kNode, NodeOutputRequest, NodeOutputReply, kNone, kServer, kJob, kManagement) \
  X(ChangesList, "Changes.List", kRead, kServer, ChangeListRequest, ChangeListReply, kRequest, kClient, kScarceJob, kReadJob) \
  X(ChangesReport, "Changes.Report", kWrite, kServer, ChangeReport, GenericReply, kNone, kClient, kBulk, kNodeSelf) \
  X(ChangesCopy, "Changes.Copy", kRead, kPeer, ChangeCopyRequest, ChangeCopyReply, kNone, kServer, kSmall, kManagement) \
  X(SnapshotScheduleGet, "SnapshotSchedule.Get", kRead, kFresh, SnapshotScheduleReadRequest, SnapshotScheduleReply, kNone, kClient, kSmall, kOperatorRead) \
  X(SnapshotScheduleSet, "SnapshotSchedule.Set", kWrite, kLeader, SnapshotScheduleRequest, SnapshotScheduleReply, kNone, kClient, kScarce, kManagement) \
  X(SnapshotScheduleDelete, "SnapshotSchedule.Delete", kWrite, kLeader, SnapshotScheduleRequest, SnapshotScheduleReply, kNone, kClient, kScarce, kManagement) \
  X(SnapshotScheduleRun, "SnapshotSchedule.Run", kWrite, kLeader, SnapshotScheduleRequest, SnapshotScheduleReply, kNone, kClient, kScarce, kOperatorWrite) \
  X(HostVolumeExport, "HostVolume.Export", kRead, kFresh, VolumeExportRequest, VolumeExportReply, kRequest, kClient, kScarceJob, kSubmitJob, kRegisterJob) \
  X(HostVolumeImport, "HostVolume.Import", kWrite, kLeader, VolumeImportRequest, VolumeImportReply, kRequest, kClient, kScarceJob, kSubmitJob, kRegisterJob) \
  X(HostVolumeMove, "HostVolume.Move", kWrite, kLeader, VolumeMoveRequest, VolumeMoveReply, kRequest, kClient, kSmall, kHostVolumeCreate) \
  X(HostVolumeCancelMove, "HostVolume.CancelMove", kWrite, kLeader, VolumeMoveRequest, VolumeMoveReply, kRequest, kClient, kSmall, kHostVolumeCreate) \
  X(HostVolumeGetMove, "HostVolume.GetMove", kRead, kLeader, VolumeReadRequest, VolumeMoveReply, kRequest, kClient, kSmall, kHostVolumeRead) \
  X(ClientHostVolumeExport, "ClientHostVolume.Export", kRead, kNode, VolumeExportRequest, VolumeExportReply, kNone, kServer, kScarceJob, kManagement) \
  X(ClientHostVolumeImport, "ClientHostVolume.Import", kWrite, kNode, VolumeImportRequest, VolumeImportReply, kNone, kServer, kScarceJob, kManagement)
// clang-format on
