#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/os/rollout/cluster_fleet.h"
#include "agent/schema/power.pb.h"
#include "agent/state/snapshot.h"

// Finds the machine that a command means, and the nodes that could wake it. Pure.
namespace steppe::power {

struct Target {
  std::string name;
  std::string node_id;  // empty: it has no node now
  std::string server_id;  // as the machine has reported it
  std::string status = "absent";
  schema::WakeTarget wake;

  bool is_up() const { return status == "ready"; }
};

// `word` is a name or a node's id. Of several nodes with one name, the newest counts.
std::optional<Target> find_target(const state::Snapshot& snapshot, const std::string& word);
// Returns every name that has a node, a controller or the means to wake it.
std::vector<Target> all_targets(const state::Snapshot& snapshot);

struct Neighbour {
  std::string node_id, name;
  int common_bits = 0;  // of its nearest address and the target's
};
// Returns ready nodes of the target's datacenter, since other sites use the same private addresses. The likeliest to
// be on its network come first.
std::vector<Neighbour> neighbours_of(const state::Snapshot& snapshot, const Target& target, size_t most);
int common_bits(const std::string& one, const std::string& other);

// Returns null for a machine that is no server.
const rollout::Seat* seat_of(std::span<const rollout::Seat> seats, const Target& target);
// Returns why the servers need this one for their quorum, or "".
std::string why_quorum_needs(std::span<const rollout::Seat> seats, const rollout::Seat& seat);

}  // namespace steppe::power
