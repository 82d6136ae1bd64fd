#pragma once

#include <span>
#include <string>
#include <string_view>

#include "agent/endpoint/identity.h"

// The 403 that tells a valid token which rule it lacks. Its text begins with "Permission denied", on which programs match.
// It may repeat only what the request has named, or what the token may read.
namespace steppe::endpoint {

struct Lack {
  std::string right;  // follows "the token lacks"
  std::string rule;  // of a policy that gives it, in one line; empty if only a management token has the right
};

// Any one of the capabilities suffices. An empty `space` stands for a namespace that the caller must not learn.
Lack lack_of(CapabilitySet any_of, std::string_view space = {});
Lack lack_of_variable(VariableAccess access, std::string_view space, std::string_view path);
Lack lack_of_key(VariableAccess access, std::string_view key);
Lack lack_of_host_volume(VolumeAccess access, std::string_view name);
Lack lack_of_pool(Capability capability, std::string_view pool);

// A caller without a token or a workload identity gets permission_denied() from each of these.
Failure denied(const Identity& who, std::span<const Lack> lacks);
Failure denied(const Identity& who, const Lack& lack);
Failure denied_because(const Identity& who, std::string_view reason);
Failure needs_management(const Identity& who);

}  // namespace steppe::endpoint
