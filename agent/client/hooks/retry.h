#pragma once

#include "init/base/error.h"
#include "init/io/backoff.h"

// The one rule for what is tried again when a task cannot be prepared or started.
namespace steppe::client {

// True: the failure counts against the restart policy, and the task is tried again. False: the task fails at once.
bool worth_retrying(const Error& error);

// For an error of something beyond the job and the node: a registry, Vault, the servers, a storage plugin. What is missing
// or refused there may be published or granted while the task waits, so it becomes worth retrying. A request that is
// wrong (kInvalid) or cannot be served (kUnsupported) stays final.
Error from_outside(const Error& error);

// Between tries to reach the servers or Vault.
inline constexpr io::Backoff::Steps kServerBackoff{std::chrono::milliseconds(250), std::chrono::seconds(15)};

}  // namespace steppe::client
