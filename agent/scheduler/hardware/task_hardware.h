#pragma once

#include <string>
#include <string_view>

#include "agent/scheduler/hardware/core_ledger.h"
#include "agent/scheduler/hardware/device_ledger.h"

namespace steppe::scheduler {

inline constexpr std::string_view kNoNumaNode = "room on one NUMA node";

// Gives a task its cores and devices, on one NUMA node wherever one has room, and holds them in the ledgers. `given`
// has the task's memory already. Returns the exhausted dimension, or "" if the task fits.
std::string assign_hardware(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use, CoreLedger& cores,
                            DeviceLedger& devices, schema::AllocatedTaskResources& given);

}  // namespace steppe::scheduler
