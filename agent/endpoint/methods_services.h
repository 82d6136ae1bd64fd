#pragma once

// Rows of methods.h: services, checks, Connect and the key-value store. Services are read with read-job or by any workload, and
// rights on keys go by path: those rows name no capability, and their handlers ask the Identity. Each route of Consul's
// API is one of the rows from Connect.Sign on.
// clang-format off
#define STEPPE_SERVICE_METHODS(X) \
  X(ServiceList, "ServiceRegistration.List", kRead, kFresh, ServiceRequest, ServiceListReply, kRequest, kClient, kSmall) \
  X(ServiceGet, "ServiceRegistration.GetService", kRead, kFresh, ServiceRequest, ServiceRegistrationsReply, kRequest, kClient, kSmall) \
  X(ServiceDelete, "ServiceRegistration.DeleteByID", kWrite, kLeader, ServiceDeleteRequest, GenericReply, kRequest, kClient, kSmall, kSubmitJob) \
  X(JobServices, "Job.GetServiceRegistrations", kRead, kFresh, ServiceRequest, ServiceRegistrationsReply, kRequest, kClient, kSmall, kReadJob) \
  X(AllocServices, "Alloc.GetServiceRegistrations", kRead, kFresh, AllocSpecificRequest, ServiceRegistrationsReply, kObject, kClient, kSmall, kReadJob) \
  X(AllocationsChecks, "Allocations.Checks", kRead, kNode, AllocSpecificRequest, AllocChecksReply, kObject, kClient, kSmall, kReadJob) \
  X(CatalogReport, "Catalog.Report", kWrite, kLeader, CatalogReportRequest, GenericReply, kNone, kClient, kBulk, kNodeSelf) \
  X(CatalogWatch, "Catalog.Watch", kRead, kFresh, CatalogWatchRequest, CatalogWatchReply, kNone, kClient, kSmall, kNodeSelf) \
  X(IntentionList, "Intention.List", kRead, kFresh, IntentionListRequest, IntentionListReply, kNone, kClient, kSmall, kOperatorRead) \
  X(IntentionApply, "Intention.Apply", kWrite, kLeader, IntentionWriteRequest, GenericReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(IntentionDelete, "Intention.Delete", kWrite, kLeader, IntentionWriteRequest, GenericReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(ConnectStatus, "Connect.Status", kRead, kFresh, ConnectStatusRequest, ConnectStatusReply, kNone, kClient, kSmall, kOperatorRead) \
  X(ConnectChangeAuthority, "Connect.ChangeAuthority", kWrite, kLeader, ConnectAuthorityRequest, GenericReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(ConnectBind, "Connect.Bind", kWrite, kLeader, ConnectBindRequest, GenericReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(ConnectSignSidecar, "Connect.SignSidecar", kWrite, kLeader, ConnectSignRequest, ConnectSignReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ConnectSign, "Connect.Sign", kWrite, kLeader, ConnectSignRequest, ConnectSignReply, kNone, kClient, kSmall) \
  X(CatalogRead, "Catalog.Read", kRead, kHere, CatalogAccess, CatalogAccess, kNone, kClient, kBulk) \
  X(CatalogRegister, "Catalog.Register", kRead, kHere, CatalogAccess, CatalogAccess, kRequest, kClient, kSmall, kSubmitJob) \
  X(KvRead, "KV.Read", kRead, kFresh, KvReadRequest, KvReadReply, kNone, kClient, kSmall) \
  X(KvWrite, "KV.Write", kWrite, kLeader, KvWriteRequest, KvWriteReply, kNone, kClient, kJob) \
  X(KvTransact, "KV.Transact", kWrite, kLeader, KvTransactRequest, KvTransactReply, kNone, kClient, kJob) \
  X(SessionRead, "Session.Read", kRead, kFresh, SessionReadRequest, SessionReadReply, kNone, kClient, kSmall) \
  X(SessionApply, "Session.Apply", kWrite, kLeader, SessionApplyRequest, SessionApplyReply, kNone, kClient, kSmall) \
  X(CatalogProbe, "Catalog.Probe", kRead, kFresh, CatalogAccess, CatalogAccess, kRequest, kClient, kSmall, kSubmitJob) \
  X(CatalogMaintain, "Catalog.Maintain", kRead, kHere, CatalogAccess, CatalogAccess, kNone, kClient, kSmall, kNodeWrite)
// clang-format on
