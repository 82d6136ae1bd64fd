#pragma once

// Rows of methods.h: Compose files, the readers of variables, the cluster's folder and the ingress. The handlers of
// Variables.Readers, Folder.* and Ingress.Status judge each object by its own rights.
// clang-format off
#define STEPPE_APP_METHODS(X) \
  X(ComposeConvert, "Compose.Convert", kWrite, kHere, ComposeConvertRequest, ComposeConvertReply, kRequest, kClient, kScarceJob, kParseJob, kSubmitJob) \
  X(ComposeOpen, "Compose.Open", kWrite, kHere, ComposeConvertRequest, ComposeOpenReply, kRequest, kClient, kScarceJob, kParseJob, kSubmitJob) \
  X(VariablesReaders, "Variables.Readers", kRead, kFresh, VariableReadersRequest, VariableReadersReply, kRequest, kClient, kSmall) \
  X(FolderPlan, "Folder.Plan", kWrite, kLeader, FolderRequest, FolderReply, kNone, kClient, kScarceJob, kAnyToken) \
  X(FolderApply, "Folder.Apply", kWrite, kLeader, FolderRequest, FolderReply, kNone, kClient, kScarceJob, kAnyToken) \
  X(FolderWait, "Folder.Wait", kWrite, kLeader, FolderRequest, FolderReply, kNone, kClient, kJob, kAnyToken) \
  X(IngressReach, "Ingress.Reach", kRead, kNode, IngressReachRequest, IngressReachReply, kNone, kServer, kSmall, kManagement) \
  X(IngressRelays, "Ingress.Relays", kRead, kFresh, IngressRelayRequest, IngressRelaysReply, kNone, kClient, kSmall, kNodeSelf) \
  X(IngressRelay, "Ingress.Relay", kStream, kServer, IngressRelayRequest, StreamReply, kNone, kClient, kSmall, kNodeSelf) \
  X(AllocationsRelay, "Allocations.Relay", kStream, kNode, PortForwardRequest, StreamReply, kNone, kServer, kSmall, kManagement) \
  X(IngressRender, "Ingress.Render", kWrite, kHere, IngressRenderRequest, IngressRenderReply, kRequest, kClient, kSmall, kParseJob, kSubmitJob) \
  X(IngressStatus, "Ingress.Status", kRead, kFresh, IngressStatusRequest, IngressStatusReply, kRequest, kClient, kSmall, kReadJob)
// clang-format on
