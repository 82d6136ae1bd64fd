#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/model/standby/standby_policy.h"
#include "agent/volumes/sets/data_set.h"
#include "agent/volumes/standby.h"

// What the leader has to do about one instance's standby copy. Pure.
//
//   a copy is wanted   the home is fit   the copy
//   yes                yes               is refreshed
//   yes                no                stays as it is: it may be all that is left of the data
//   no                 yes               is deleted
//   no                 no                stays, unless the job and the home's node are both gone
namespace steppe::server {

struct StandbyPlan {
  enum class Need : uint8_t { kRefresh, kKeep, kDelete };

  Need need = Need::kKeep;
  bool wanted = false;
  volumes::DataSet set = {};
  schema::MomentRequest request = {};
  std::string unfit = {};  // why the home must not be copied now
};

// Only a set's own key gets a refresh.
StandbyPlan plan_standby(const state::Snapshot& snapshot, std::string_view key);

// The time that the instance has waited for its next copy, up to its interval: since the last copy, or else since its
// allocation was placed. Requires Need::kRefresh.
Duration time_without_copy(const state::Snapshot& snapshot, const StandbyPlan& plan, WallTime now);

// The nodes that could run the instance on a copy, best first. Requires Need::kRefresh.
std::vector<std::string> standby_candidates(const state::Snapshot& snapshot, const StandbyPlan& plan,
                                            const schema::Standby& standby);

struct Leases {
  Duration longest = {};  // zero: none of them has one
  bool all_leased = true;
};
// Of the instance's allocations whose node has not said that they ended.
Leases open_leases(const state::Snapshot& snapshot, const volumes::DataSet& set);
// How long after the last renewal a lease has surely ended, with room for clocks that differ and for the kill.
Duration lease_with_margin(Duration lease);

// Tells whether the volumes that a failover would meet on the copy's node are ones that the owner has given up.
bool holds_only_released_data(const state::Snapshot& snapshot, const volumes::DataSet& set);

// Tells whether a disk with one of the set's volumes fails, on a node that is up.
bool is_on_dead_disk(const state::Snapshot& snapshot, const volumes::DataSet& set);

// The automatic failover that the set is to get once its leases have run out, if any.
std::optional<schema::Failover> automatic_failover(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                                   WallTime now);

// The failover by which the set leaves a sound home, if that can begin now.
std::optional<schema::Failover> planned_handover(const state::Snapshot& snapshot, const volumes::DataSet& set);
// The set's homes with its previous node as the newest, if its present one has gone down before it was copied. Else empty.
std::vector<schema::Home> homes_taken_back(const state::Snapshot& snapshot, const volumes::DataSet& set);
// The allocations that a handover has left running at a former home, and that are no longer needed.
std::vector<AllocId> relieved_allocs(const state::Snapshot& snapshot, const volumes::DataSet& set);

// kDenied unless the allocation, which is of that set, may run on.
Result<> check_lease(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc);

}  // namespace steppe::server
