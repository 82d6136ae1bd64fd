#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/os/rollout/replaced_nodes.h"
#include "agent/os/rollout/rules.h"
#include "agent/state/snapshot.h"

namespace steppe::rollout {

// A server as the leader's Raft knows it.
struct Seat {
  std::string server_id, name;
  bool leads = false;
  bool votes = false;
  bool well = false;  // heard of late, and close to the end of the log
};

// The id of the job that checks a node: a child of the spec's.
std::string check_job_id(const schema::Rollout& rollout, const schema::RolloutNode& node);

// The cluster as the rules see it, in one snapshot. Pure.
//
// Its gates, in the order in which they are asked:
//   jobs' health  no instance of a service or system job that came to the node since has failed or is unhealthy, unless it
//                 replaces a failed one or belongs to a deployment under way: those may fail on any image
//   jobs' health  each instance that stayed through the reboot runs and passes its checks, if its group did so before
//   system jobs   each that ran on the node runs there again
//   check job     it has run on the node to its end
//   jobs' health  each group that left the node has as many healthy instances as before. While another drain has taken
//                 some of them, it is enough that the drain's floor holds: that node's turn will ask again
class ClusterFleet final : public Fleet {
 public:
  // `rollout` outlives it.
  ClusterFleet(state::Snapshot snapshot, const schema::Rollout& rollout, std::vector<Seat> seats)
      : snapshot_(std::move(snapshot)), rollout_(rollout), seats_(std::move(seats)) {}

  Sight look(const Member& member) override;
  Gates gates(const Member& member) override;
  void before_drain(schema::RolloutNode& row) override;
  void before_soak(schema::RolloutNode& row) override { row.set_soak_index(snapshot_.index()); }
  std::string drain_waits_for(const Member& member) override;
  std::string why_drain_cannot_end(const Member& member) override;
  std::string limit_waits_for(const Member& member, const Absent& absent) override;

 private:
  void look_at_seat(const std::string& name, Sight& sight) const;
  // Whether this instance on another node counts against its group's `migrate` limit.
  bool is_out(const Member& member, const state::AllocView& other, const Absent& absent) const;
  bool serves_well(const state::AllocView& alloc) const;
  int64_t healthy_of(const schema::RolloutGroup& group) const;
  Gates system_jobs(const schema::RolloutNode& row, const std::vector<state::AllocView>& here) const;
  Gates newcomers(const schema::RolloutNode& row, const std::vector<state::AllocView>& here) const;
  Gates stayers(const schema::RolloutNode& row, const std::vector<state::AllocView>& here) const;
  Gates check_job(const schema::RolloutNode& row) const;
  Gates moved_groups(const schema::RolloutNode& row) const;

  const state::Snapshot snapshot_;
  const schema::Rollout& rollout_;
  const std::vector<Seat> seats_;
  schema::MachineReport report_;
  std::map<std::string_view, state::NodeView> newest_;  // by name; is filled when it is first needed
  ReplacedNodes replaced_;
};

}  // namespace steppe::rollout
