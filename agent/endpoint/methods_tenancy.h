#pragma once

// Rows of methods.h: namespaces, quotas, variables and workload identities. Rights on variables go by path, and a
// namespace is shown to whoever has any right in it: those rows name no capability, and their handlers ask the Identity.
// clang-format off
#define STEPPE_TENANCY_METHODS(X) \
  X(NamespaceListNamespaces, "Namespace.ListNamespaces", kRead, kFresh, NamespaceRequest, NamespaceListReply, kNone, kClient, kSmall) \
  X(NamespaceGetNamespace, "Namespace.GetNamespace", kRead, kFresh, NamespaceRequest, SingleNamespaceReply, kNone, kClient, kSmall) \
  X(NamespaceUpsertNamespaces, "Namespace.UpsertNamespaces", kWrite, kLeader, NamespaceUpsertRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NamespaceDeleteNamespaces, "Namespace.DeleteNamespaces", kWrite, kLeader, DeleteByNameRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(QuotaListQuotaSpecs, "Quota.ListQuotaSpecs", kRead, kFresh, QuotaRequest, QuotaListReply, kNone, kClient, kSmall, kQuotaRead) \
  X(QuotaListQuotaUsages, "Quota.ListQuotaUsages", kRead, kFresh, QuotaRequest, QuotaListReply, kNone, kClient, kSmall, kQuotaRead) \
  X(QuotaGetQuotaSpec, "Quota.GetQuotaSpec", kRead, kFresh, QuotaRequest, SingleQuotaReply, kNone, kClient, kSmall, kQuotaRead) \
  X(QuotaGetQuotaUsage, "Quota.GetQuotaUsage", kRead, kFresh, QuotaRequest, SingleQuotaReply, kNone, kClient, kSmall, kQuotaRead) \
  X(QuotaUpsertQuotaSpecs, "Quota.UpsertQuotaSpecs", kWrite, kLeader, QuotaUpsertRequest, GenericReply, kNone, kClient, kSmall, kQuotaWrite) \
  X(QuotaDeleteQuotaSpecs, "Quota.DeleteQuotaSpecs", kWrite, kLeader, DeleteByNameRequest, GenericReply, kNone, kClient, kSmall, kQuotaWrite) \
  X(VariablesRead, "Variables.Read", kRead, kFresh, VariableReadRequest, VariableReadReply, kRequest, kClient, kSmall) \
  X(VariablesList, "Variables.List", kRead, kFresh, VariableReadRequest, VariableListReply, kRequest, kClient, kSmall) \
  X(VariablesWatch, "Variables.Watch", kRead, kFresh, VariableWatchRequest, VariableWatchReply, kRequest, kClient, kBulk) \
  X(VariablesApply, "Variables.Apply", kWrite, kLeader, VariableWriteRequest, VariableWriteReply, kRequest, kClient, kJob) \
  X(VariablesDelete, "Variables.Delete", kWrite, kLeader, VariableWriteRequest, VariableWriteReply, kRequest, kClient, kSmall) \
  X(AllocSignIdentities, "Alloc.SignIdentities", kRead, kFresh, SignIdentitiesRequest, SignIdentitiesReply, kNone, kClient, kSmall, kNodeSelf) \
  X(AllocCheckIdentity, "Alloc.CheckIdentity", kRead, kFresh, CheckIdentityRequest, CheckIdentityReply, kNone, kClient, kSmall, kNodeSelf) \
  X(KeyringListPublic, "Keyring.ListPublic", kRead, kFresh, EmptyRequest, PublicKeysReply, kNone, kAnyone, kSmall) \
  X(KeyringGetConfig, "Keyring.GetConfig", kRead, kServer, EmptyRequest, OpenIdConfigurationReply, kNone, kAnyone, kSmall)
// clang-format on
