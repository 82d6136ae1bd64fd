#pragma once

#include <string>
#include <vector>

#include "agent/server/core/core.h"

// The agents that the leader has lately turned away, for `steppe health`.
namespace steppe::server {

inline constexpr size_t kMostRefusals = 64;

struct RefusedAgent {
  std::string name;
  std::string cause;  // continues "agent NAME is refused: "
  std::string next_step;
  WallTime at{};
};

// Returns old ones too.
std::vector<RefusedAgent> refused_agents(const state::Snapshot& snapshot);

// These write at most once a minute for each name. A failure is ignored, since the agent asks again.
io::Task<void> note_refusal(Core& core, RefusedAgent agent);
io::Task<void> prolong_refusal(Core& core, std::string name);

}  // namespace steppe::server
