#pragma once

#include <string>

#include "agent/scheduler/hardware/core_ledger.h"
#include "agent/scheduler/hardware/device_ledger.h"

namespace steppe::scheduler {

// Gives a task its cores and devices, on one NUMA node wherever one has room, and holds them in the ledgers. `given`
// has the task's memory already. Returns the exhausted dimension, or "" if the task fits.
std::string assign_hardware(model::ConstraintChecker& checker, const schema::Task& task, CoreLedger& cores,
                            DeviceLedger& devices, schema::AllocatedTaskResources& given);

}  // namespace steppe::scheduler
