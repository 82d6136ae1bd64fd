#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/server/core/due_keys.h"
#include "agent/server/standby/standby_link.h"
#include "agent/server/standby/standby_rules.h"

namespace steppe::server {

// The leader's duty "standby". It does one thing at a time for each instance: a refresh, a deletion, or the steps of a
// failover, which interrupts the other two.
//
// Renewals of leases are kept in memory. A new leader counts from the start of its term, which is later than any
// renewal that an earlier leader can have confirmed. Loop thread.
class StandbyDuty {
 public:
  explicit StandbyDuty(VolumeContext& context) : context_(context), core_(context.core) {}

  io::Task<endpoint::Outcome<>> pass(DutyPass& pass);
  // Puts off the failover of the allocation's instance. kDenied: it is too late for that.
  Result<> renew_lease(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc);
  // Asks for a handover, since the allocation's node shuts down. kDenied: the node has nothing more to wait for.
  Result<> note_shutdown(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc);

 private:
  enum class Work : uint8_t { kNone, kRefresh, kDelete, kBeginFailover, kFailover, kRelieve };
  struct Watch {
    Work work = Work::kNone;
    std::stop_source cancel{std::nostopstate};
    MonoTime look_at = {};
    std::optional<MonoTime> refreshed_at = {};  // when the last refresh ended, or the first wait began
    bool yields_to_failover = false;  // Its refresh is cancelled as soon as its home is down.
    bool retries_soon = true;
    bool inherited = false;  // from an earlier leader, and without a failover since
    std::string last_source;  // the home at the last refresh
    std::optional<WallTime> last_event = {};  // the stop or restore that the last refresh has followed
    std::optional<MonoTime> disk_died_at = {};
    MonoTime shuts_down_until = {};  // The home's node repeats its word while it waits.
    bool has_tried_last_copy = false;  // since the set has had to leave its home
    MonoTime retry_at = {};  // for all other work that has failed
  };

  void attend(DutyPass& pass, const std::string& key);
  void look(DutyPass& pass, const state::Snapshot& snapshot, const std::string& key, Watch& watch);
  bool begin_automatic_failover(DutyPass& pass, const state::Snapshot& snapshot, const volumes::DataSet& set,
                                Watch& watch);
  bool advance_handover(DutyPass& pass, const state::Snapshot& snapshot, const StandbyPlan& plan, Watch& watch);
  bool begin(DutyPass& pass, const state::Snapshot& snapshot, const volumes::DataSet& set,
             const schema::Failover& failover);
  bool refresh_is_due(const state::Snapshot& snapshot, const StandbyPlan& plan, Watch& watch) const;
  Duration since_renewal(const std::string& key) const;
  void start(DutyPass& pass, const std::string& key, Work work,
             std::function<StandbyLink::Done(std::stop_token)> make_task);
  io::Task<void> run(std::string key, std::function<StandbyLink::Done(std::stop_token)> make_task,
                     std::stop_token term);

  StandbyLink::Done refresh(StandbyPlan plan, std::stop_token stop);
  StandbyLink::Done refuse_requests(schema::InstanceName instance, std::string why, std::stop_token stop);
  StandbyLink::Done remove(schema::InstanceName instance, std::stop_token stop);
  StandbyLink::Done commit(schema::ItemWrite write);
  io::Task<Result<>> adopt_after_restore(DutyPass& pass);
  io::Task<void> adopt(NodeId node, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::map<std::string, Watch> watches_;  // by the key of the home
  std::map<std::string, MonoTime> renewals_;  // likewise
  DueKeys looks_;  // of the watches without work, and of those that yield to a failover
  size_t refreshes_ = 0;  // under way
  MonoTime term_began_, next_adoption_, prune_renewals_at_;
  std::set<NodeId> adopted_, to_adopt_;  // after a restore
};

}  // namespace steppe::server
