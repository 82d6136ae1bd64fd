#pragma once

#include <cstdint>
#include <optional>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
class Node;
}  // namespace steppe::schema

// Whether a failed update is judged for each device or for the whole job. A job says so by meta keys, which Nomad parses
// and ignores. Pure.
namespace steppe::model {

struct VerdictPolicy {
  // kByNodes: for each device if the job runs on an edge node.
  enum class Scope : uint8_t { kByNodes, kDevice, kJob } scope = Scope::kByNodes;
  std::optional<uint64_t> max_failures = {};
  bool is_percentage = false;
};

// The error names the settings that cannot take effect.
Result<VerdictPolicy> parse_verdict_policy(const schema::Job& job);
// A job that was stored with an invalid key gets the defaults.
VerdictPolicy verdict_policy(const schema::Job& job);

// Whether devices can go back one by one: a system job, or a service without canaries.
bool can_judge_devices(const schema::Job& job);

// Whether the job's allocations wait for their successors' files on this node. Those of edge nodes do, and those that ask.
bool updates_carefully(const schema::Node& node, const schema::Job& job);
// Whether they also wait for their update locks, which a node's meta can override.
bool honours_update_lock(const schema::Node& node, const schema::Job& job);

}  // namespace steppe::model
