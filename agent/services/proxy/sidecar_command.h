#pragma once

#include <cstdint>
#include <string_view>

// The sidecar as a process, and its contract with the agent. Paths are in the task's directory, where it starts.
namespace steppe::proxy {

// Its argument is a directory for launch/carried_program.h.
inline constexpr std::string_view kSidecarCommand = "__connect-proxy";

// The agent replaces these by rename, and the sidecar reads them again: SidecarIdentity and SidecarRoutes, as JSON.
// secrets/ is in memory, so a full disk cannot keep a denial from the sidecar.
inline constexpr const char* kIdentityFile = "secrets/identity.json";
inline constexpr const char* kRoutesFile = "secrets/routes.json";
// The sidecar keeps its latest problem here, and the agent makes a task event of it.
inline constexpr const char* kProblemFile = "tmp/problem";
// What it runs as, once its ports are open. The files are this user's.
inline constexpr uint32_t kSidecarUser = 65534;

// Returns only if it cannot start.
int run_sidecar_command();

}  // namespace steppe::proxy
