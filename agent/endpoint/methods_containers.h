#pragma once

// Rows of methods.h: a node's container images and named volumes, and the commands that enter a container.
// ExecAs is a method of its own because an older node would ignore a user in Allocations.Exec.
// clang-format off
#define STEPPE_CONTAINERS_METHODS(X) \
  X(ContainersImages, "Containers.Images", kRead, kNode, ContainerListRequest, ContainerImagesReply, kNone, kClient, kSmall, kNodeRead) \
  X(ContainersPull, "Containers.Pull", kWrite, kNode, ContainerPullRequest, ContainerImageReply, kNone, kClient, kSmall, kNodeWrite) \
  X(ContainersPrune, "Containers.Prune", kWrite, kNode, ContainerPruneRequest, ContainerPruneReply, kNone, kClient, kSmall, kNodeWrite) \
  X(ClientVolumeUsage, "ClientVolume.Usage", kRead, kNode, ContainerListRequest, VolumeUsageReply, kNone, kClient, kSmall, kNodeRead) \
  X(ContainersVolumes, "Containers.Volumes", kRead, kNode, ContainerListRequest, ContainerVolumesReply, kNone, kClient, kSmall, kNodeRead, kHostVolumeRead, kHostVolumeDelete) \
  X(ClientContainersVolumes, "ClientContainers.Volumes", kRead, kNode, ContainerListRequest, ContainerVolumesReply, kNone, kServer, kSmall, kManagement) \
  X(ClientContainersLookUpTag, "ClientContainers.LookUpTag", kRead, kNode, TagLookupRequest, TagLookupReply, kNone, kServer, kSmall, kManagement) \
  X(ClientArtifactsLookUpModel, "ClientArtifacts.LookUpModel", kRead, kNode, ModelLookupRequest, ModelLookupReply, kNone, kServer, kSmall, kManagement) \
  X(ClientContainersKeepImage, "ClientContainers.KeepImage", kWrite, kNode, ImageKeepRequest, ImageKeepReply, kNone, kServer, kSmall, kManagement) \
  X(ContainersRemoveVolume, "Containers.RemoveVolume", kWrite, kNode, ContainerVolumeRemoveRequest, GenericReply, kRequest, kClient, kSmall, kHostVolumeDelete, kNodeWrite) \
  X(AllocationsImages, "Allocations.Images", kRead, kNode, AllocImagesRequest, AllocImagesReply, kObject, kClient, kSmall, kReadJob) \
  X(AllocationsPullTag, "Allocations.PullTag", kWrite, kNode, AllocPullTagRequest, ContainerImageReply, kObject, kClient, kSmall, kSubmitJob) \
  X(AllocationsExecAs, "Allocations.ExecAs", kStream, kNode, AllocSessionRequest, StreamReply, kObject, kClient, kSmall, kAllocExec) \
  X(AllocationsDebug, "Allocations.Debug", kStream, kNode, AllocSessionRequest, StreamReply, kObject, kClient, kSmall, kAllocExec) \
  X(AllocationsCopy, "Allocations.Copy", kStream, kNode, AllocSessionRequest, StreamReply, kObject, kClient, kSmall, kAllocExec)
// clang-format on
