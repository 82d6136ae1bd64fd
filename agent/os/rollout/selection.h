#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/os/rollout/machines.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/servers.h"
#include "agent/state/snapshot.h"

namespace steppe::rollout {

// A rollout as it would begin, without id and times.
struct Selection {
  schema::Rollout rollout;
  // Those that cannot take the image, skipped; then the others in the order of their turns: racks by turns, servers last.
  std::vector<schema::RolloutNode> nodes;
  std::vector<std::string> warnings;
};

// Makes the rows of a rollout. The snapshot outlives it. Pure.
class TurnMaker {
 public:
  explicit TurnMaker(const state::Snapshot& snapshot)
      : snapshot_(snapshot), servers_(server::stored_servers(snapshot)) {}

  schema::RolloutNode turn_of(const KnownMachine& machine);
  // Prepares the row for a change of image. Returns why the machine would not take it, or "".
  std::string admit_image(const KnownMachine& machine, const schema::Image& image, const schema::RolloutSpec& spec,
                          schema::RolloutNode& row, const std::vector<std::string>* extensions = nullptr);
  // Adds the turns to `out`, whose nodes so far are the skipped ones.
  void arrange(std::vector<schema::RolloutNode> turns, Selection& out) const;

 private:
  bool is_trusted(const schema::Image& image, const schema::MachineReport& machine);

  const state::Snapshot& snapshot_;
  const std::vector<server::ServerInfo> servers_;
  std::set<std::string> serving_;  // node ids
  std::map<std::vector<std::string>, bool> trusted_;  // by a machine's keys and an image's digest
};

// Returns the build for the machine's processor, or else the first.
const schema::Image& build_for(const std::vector<schema::Image>& builds, const schema::MachineReport& machine);
endpoint::Outcome<> check_the_check_job(const state::Snapshot& snapshot, const schema::RolloutSpec& spec);

// 400 if no node has one of the spec's pools, classes or datacenters, as after a typing error. Pure.
endpoint::Outcome<> check_patterns_match(const state::Snapshot& snapshot, const schema::RolloutSpec& spec);

// 400 for a spec that is wrong, and when no machine would get the image: each reason with a node that has it. Pure.
endpoint::Outcome<Selection> select_nodes(const state::Snapshot& snapshot, schema::RolloutSpec spec);
// The same for these builds of one version, among the nodes of these ids. Null stands for all. `spec` is complete.
endpoint::Outcome<Selection> select_among(const state::Snapshot& snapshot, schema::RolloutSpec spec,
                                          const std::vector<schema::Image>& builds, const std::set<std::string>* nodes);

}  // namespace steppe::rollout
