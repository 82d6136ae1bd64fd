#pragma once

// Rows of methods.h: backups of the cluster's state and of its homes.
// clang-format off
#define STEPPE_BACKUP_METHODS(X) \
  X(BackupStatus, "Backup.Status", kRead, kLeader, BackupReadRequest, BackupStatusReply, kNone, kClient, kSmall, kOperatorRead) \
  X(BackupSetup, "Backup.Setup", kWrite, kLeader, BackupSetupRequest, BackupSetupReply, kNone, kClient, kScarce, kManagement) \
  X(BackupDisable, "Backup.Disable", kWrite, kLeader, BackupChangeRequest, BackupStatusReply, kNone, kClient, kScarce, kManagement) \
  X(BackupPause, "Backup.Pause", kWrite, kLeader, BackupChangeRequest, BackupStatusReply, kNone, kClient, kScarce, kManagement) \
  X(BackupRun, "Backup.Run", kWrite, kLeader, BackupChangeRequest, BackupStatusReply, kNone, kClient, kScarce, kOperatorWrite) \
  X(BackupStatusOfJob, "Backup.StatusOfJob", kRead, kLeader, BackupReadRequest, BackupStatusReply, kRequest, kClient, kSmall, kReadJob) \
  X(BackupRunOfJob, "Backup.RunOfJob", kWrite, kLeader, BackupChangeRequest, BackupStatusReply, kRequest, kClient, kScarce, kSubmitJob) \
  X(BackupRestore, "Backup.Restore", kWrite, kLeader, BackupRestoreRequest, BackupStatusReply, kRequest, kClient, kScarce, kSubmitJob) \
  X(BackupCancelRestore, "Backup.CancelRestore", kWrite, kLeader, BackupChangeRequest, BackupStatusReply, kRequest, kClient, kScarce, kSubmitJob) \
  X(BackupObject, "Backup.Object", kWrite, kLeader, BackupObjectRequest, BackupObjectReply, kNone, kClient, kScarceJob, kNodeSelf) \
  X(ClientBackupOrder, "ClientBackup.Order", kWrite, kNode, BackupOrder, BackupProgress, kNone, kServer, kScarceJob, kManagement)
// clang-format on
