#pragma once

// Rows of methods.h: floating addresses. The handler of Address.List judges each address by its namespace.
// clang-format off
#define STEPPE_ADDRESS_METHODS(X) \
  X(AddressList, "Address.List", kRead, kFresh, EmptyRequest, AddressListReply, kRequest, kClient, kSmall, kReadJob) \
  X(AddressAdd, "Address.Add", kWrite, kLeader, AddressAddRequest, AddressReply, kNone, kClient, kScarceJob, kOperatorWrite) \
  X(AddressRemove, "Address.Remove", kWrite, kLeader, AddressRemoveRequest, AddressReply, kNone, kClient, kSmall, kOperatorWrite) \
  X(AddressReport, "Address.Report", kWrite, kLeader, AddressReportRequest, AddressReportReply, kNone, kClient, kSmall, kNodeSelf) \
  X(ClientAddressProbe, "ClientAddress.Probe", kWrite, kNode, AddressProbeRequest, AddressProbeReply, kNone, kServer, kScarceJob, kManagement)
// clang-format on
