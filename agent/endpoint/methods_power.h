#pragma once

// Rows of methods.h: switching machines on, and off and on again.
// clang-format off
#define STEPPE_POWER_METHODS(X) \
  X(PowerList, "Power.List", kRead, kFresh, EmptyRequest, PowerListReply, kNone, kClient, kSmall, kManagement) \
  X(PowerSet, "Power.Set", kWrite, kLeader, PowerSetRequest, PowerReply, kNone, kClient, kScarceJob, kManagement) \
  X(PowerRemove, "Power.Remove", kWrite, kLeader, PowerRequest, PowerReply, kNone, kClient, kSmall, kManagement) \
  X(PowerOn, "Power.On", kWrite, kLeader, PowerRequest, PowerReply, kNone, kClient, kScarceJob, kManagement) \
  X(PowerCycle, "Power.Cycle", kWrite, kLeader, PowerRequest, PowerReply, kNone, kClient, kScarceJob, kManagement) \
  X(ClientWake, "ClientPower.Wake", kWrite, kNode, WakeOrder, WakeAnswer, kNone, kServer, kScarceJob, kManagement) \
  X(MachineColdStart, "Machine.ColdStart", kWrite, kNode, MachineEndRequest, MachineEndReply, kNone, kClient, kScarce, kManagement)
// clang-format on
