#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "agent/fleets/fleet.h"

// What the leader has to store about a fleet.
namespace steppe::fleets {

struct Judgement {
  std::map<NodeId, schema::DeviceRecord> changed_records;
  // These are found only while no record changes, so that they rest on stored ones.
  std::vector<schema::StoppedVersion> newly_stopped;
  std::set<uint64_t> needed_versions;
  std::optional<WallTime> next_look;
};

// What a judgement needs beside the fleet.
struct Surroundings {
  WallTime now;
  // Returns why an allocation whose tasks run does not serve, or "".
  std::function<std::string(const state::AllocView&)> failing_check;
};

Judgement judge_fleet(const state::Snapshot& snapshot, const Fleet& fleet, const Surroundings& around);

// Returns why the records speak against the version, or "".
std::string why_stop(const state::Snapshot& snapshot, const Fleet& fleet, uint64_t version);

// Says in a few words why the allocation has failed, or is unhealthy.
Setback setback_of(const state::AllocView& alloc, const state::NodeView& node);

// Whether a group of this version has `auto_revert`.
bool reverts(const schema::Job& job);

}  // namespace steppe::fleets
