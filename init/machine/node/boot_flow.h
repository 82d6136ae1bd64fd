#pragma once

#include <string>

#include "init/base/log.h"
#include "init/machine/hardware/boot_arguments.h"

namespace steppe::node {

enum class AfterArguments : uint8_t {
  kGoOn,
  kLookAgain,  // The configuration has failed its trial, and the previous one is back.
  kReboot,
};

// Brings the `boot` block into force at a start, before the agent runs, and ties its trial to the configuration's
// (init/machine/hardware/boot_arguments.h). Without `complete`, sources may be missing, so no `boot` block is no reason
// to drop arguments. Blocking.
AfterArguments settle_arguments(const std::string& root, const machine::BootSettings& wanted, bool complete,
                                const log::Logger& logger);

// `steppe-node cold-start`: powers the machine off in order, for its clock's alarm to power it on again.
int cold_start_command();

}  // namespace steppe::node
