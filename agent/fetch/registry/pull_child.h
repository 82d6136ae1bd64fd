#pragma once

namespace steppe::registry {

// The agent runs itself as `program image-pull` for each step of a pull (pull_order.h). All that comes from a registry
// or an archive is parsed in that process: in a root of its own with one writable directory, under seccomp, and with no
// capabilities but, while it unpacks, those that setting owners and modes takes.
inline constexpr const char* kPullCommand = "image-pull";
int run_pull_command();

}  // namespace steppe::registry
