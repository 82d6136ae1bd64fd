#pragma once

// Rows of methods.h: host volumes and CSI. A volume in a request's body names its own namespace, so those rows are
// kObject. Handlers ask for plugin:read beside the row's capability. The leader calls the rows "Client…" on nodes.
// clang-format off
#define STEPPE_VOLUME_METHODS(X) \
  X(VolumeList, "Volume.List", kRead, kFresh, VolumeReadRequest, VolumeListReply, kRequest, kClient, kSmall, kHostVolumeRead, kCsiListVolume, kCsiReadVolume, kCsiMountVolume, kListJobs) \
  X(HostVolumeGet, "HostVolume.Get", kRead, kFresh, VolumeReadRequest, HostVolumeReply, kRequest, kClient, kSmall, kHostVolumeRead) \
  X(HostVolumeCreate, "HostVolume.Create", kWrite, kLeader, HostVolumeRequest, HostVolumeReply, kObject, kClient, kSmall, kHostVolumeCreate) \
  X(HostVolumeRegister, "HostVolume.Register", kWrite, kLeader, HostVolumeRequest, HostVolumeReply, kObject, kClient, kSmall, kHostVolumeRegister) \
  X(HostVolumeDelete, "HostVolume.Delete", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kHostVolumeDelete) \
  X(StickyClaimList, "TaskGroupHostVolumeClaim.List", kRead, kFresh, VolumeReadRequest, StickyClaimListReply, kRequest, kClient, kSmall, kHostVolumeRead) \
  X(StickyClaimDelete, "TaskGroupHostVolumeClaim.Delete", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kHostVolumeDelete) \
  X(CSIVolumeGet, "CSIVolume.Get", kRead, kFresh, VolumeReadRequest, CSIVolumeReply, kRequest, kClient, kSmall, kCsiReadVolume, kCsiMountVolume, kReadJob) \
  X(CSIVolumeCreate, "CSIVolume.Create", kWrite, kLeader, CSIVolumeRequest, CSIVolumeReply, kObject, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeRegister, "CSIVolume.Register", kWrite, kLeader, CSIVolumeRequest, CSIVolumeReply, kObject, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeDelete, "CSIVolume.Delete", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeDeregister, "CSIVolume.Deregister", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeUnpublish, "CSIVolume.Unpublish", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kCsiMountVolume) \
  X(CSIVolumeListExternal, "CSIVolume.ListExternal", kRead, kLeader, VolumeReadRequest, CSIExternalListReply, kRequest, kClient, kSmall, kCsiListVolume, kCsiReadVolume, kCsiMountVolume, kListJobs) \
  X(CSIVolumeListSnapshots, "CSIVolume.ListSnapshots", kRead, kLeader, VolumeReadRequest, CSISnapshotReply, kRequest, kClient, kSmall, kCsiListVolume, kCsiReadVolume, kCsiMountVolume, kListJobs) \
  X(CSIVolumeCreateSnapshot, "CSIVolume.CreateSnapshot", kWrite, kLeader, CSISnapshotRequest, CSISnapshotReply, kRequest, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeDeleteSnapshot, "CSIVolume.DeleteSnapshot", kWrite, kLeader, VolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kCsiWriteVolume) \
  X(CSIVolumeClaim, "CSIVolume.Claim", kWrite, kLeader, CSIClaimRequest, CSIClaimReply, kNone, kClient, kSmall, kNodeSelf) \
  X(CSIPluginList, "CSIPlugin.List", kRead, kFresh, VolumeReadRequest, CSIPluginReply, kNone, kClient, kSmall, kPluginList) \
  X(CSIPluginGet, "CSIPlugin.Get", kRead, kFresh, VolumeReadRequest, CSIPluginReply, kNone, kClient, kSmall, kPluginRead) \
  X(CSIPluginReport, "CSIPlugin.Report", kWrite, kLeader, CSIPluginReport, GenericReply, kNone, kClient, kJob, kNodeSelf) \
  X(ClientHostVolumeCreate, "ClientHostVolume.Create", kWrite, kNode, HostVolumeRequest, HostVolumeReply, kNone, kServer, kJob, kManagement) \
  X(ClientHostVolumeDelete, "ClientHostVolume.Delete", kWrite, kNode, HostVolumeRequest, HostVolumeReply, kNone, kServer, kJob, kManagement) \
  X(ClientCSIController, "ClientCSI.Controller", kWrite, kNode, CSINodeRequest, CSINodeReply, kNone, kServer, kJob, kManagement) \
  X(ClientCSIUnpublish, "ClientCSI.NodeDetachVolume", kWrite, kNode, CSINodeRequest, CSINodeReply, kNone, kServer, kSmall, kManagement) \
  X(ClientCSIExpand, "ClientCSI.NodeExpandVolume", kWrite, kNode, CSINodeRequest, CSINodeReply, kNone, kServer, kJob, kManagement)
// clang-format on
