#pragma once

// Rows of methods.h: machines that start over the network.
// clang-format off
#define STEPPE_NETBOOT_METHODS(X) \
  X(NetbootStatus, "Netboot.Status", kRead, kFresh, EmptyRequest, NetbootStatusReply, kNone, kClient, kSmall, kNodeRead) \
  X(NetbootEnable, "Netboot.Enable", kWrite, kLeader, NetbootEnableRequest, GenericReply, kNone, kClient, kUpload, kManagement) \
  X(NetbootDisable, "Netboot.Disable", kWrite, kLeader, NetbootChangeRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(NetbootCreateKey, "Netboot.CreateKey", kWrite, kLeader, NetbootChangeRequest, NetbootKeyReply, kNone, kClient, kScarce, kManagement) \
  X(NetbootRemoveKey, "Netboot.RemoveKey", kWrite, kLeader, NetbootChangeRequest, GenericReply, kNone, kClient, kScarce, kManagement) \
  X(NetbootList, "Netboot.List", kRead, kLeader, EmptyRequest, NetbootListReply, kNone, kClient, kSmall, kNodeRead) \
  X(NetbootAllow, "Netboot.Allow", kWrite, kLeader, NetbootChangeRequest, NetbootRuleReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootApprove, "Netboot.Approve", kWrite, kLeader, NetbootChangeRequest, NetbootRuleReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootDeny, "Netboot.Deny", kWrite, kLeader, NetbootChangeRequest, NetbootRuleReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootForget, "Netboot.Forget", kWrite, kLeader, NetbootChangeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootOffer, "Netboot.Offer", kWrite, kLeader, NetbootChangeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootWithdraw, "Netboot.Withdraw", kWrite, kLeader, NetbootChangeRequest, GenericReply, kNone, kClient, kSmall, kManagement) \
  X(NetbootAsk, "Server.AskAdmission", kWrite, kLeader, NetbootAskRequest, NetbootAnswer, kNone, kServer, kScarceJob, kNodeWrite)
// clang-format on
