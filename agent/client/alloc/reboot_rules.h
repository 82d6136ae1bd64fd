#pragma once

#include <optional>

#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
}

// Decides how an allocation goes down with its machine, and when it may run again. Pure.
namespace steppe::client {

// Even what has no other place may have been stopped meanwhile, so servers that are near get this long to say so.
inline constexpr Duration kBriefRebootWait = std::chrono::seconds(3);

// Returns how long after a reboot the allocation starts although no server has answered. Absent: it never does.
std::optional<Duration> reboot_patience(const schema::Allocation& alloc, Duration reboot_wait);

// Whether it was replaced under a `disconnect` block, and the scheduler has yet to choose which of the two stays.
bool awaits_reconnect_verdict(const schema::Allocation& alloc);

// Returns how long its tasks keep serving after their services are withdrawn. Their kill timeouts come first out of
// the `time_left` that the machine has.
Duration machine_shutdown_delay(const schema::Allocation& alloc, Duration time_left);

}  // namespace steppe::client
