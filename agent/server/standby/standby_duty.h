#pragma once

#include <map>
#include <string>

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
  Result<> renew_lease(const state::Snapshot& snapshot, const state::AllocView& alloc);

 private:
  enum class Work : uint8_t { kNone, kRefresh, kDelete, kBeginFailover, kFailover };
  struct Watch {
    Work work = Work::kNone;
    std::stop_source cancel{std::nostopstate};
    std::array<uint64_t, 3> indexes = {};  // of the home, the row and the settings at the last look
    MonoTime look_at = {};
    std::optional<MonoTime> refreshed_at = {};  // when the last refresh ended, or the first wait began
    bool retries_soon = true;
    bool inherited = false;  // from an earlier leader, and without a failover since
    std::string last_source;  // the home at the last refresh
    MonoTime retry_at = {};  // for all other work that has failed
  };

  void look(DutyPass& pass, const state::Snapshot& snapshot, const std::string& key, Watch& watch);
  bool refresh_is_due(const state::Snapshot& snapshot, const StandbyPlan& plan, const schema::Standby& standby,
                      Watch& watch) const;
  Duration since_renewal(const std::string& key) const;
  void start(DutyPass& pass, const std::string& key, Work work,
             std::function<StandbyLink::Done(std::stop_token)> make_task);
  io::Task<void> run(std::string key, std::function<StandbyLink::Done(std::stop_token)> make_task,
                     std::stop_token term);

  StandbyLink::Done refresh(StandbyPlan plan, std::stop_token stop);
  StandbyLink::Done refuse_requests(schema::InstanceName instance, std::string why, std::stop_token stop);
  StandbyLink::Done remove(schema::InstanceName instance, std::stop_token stop);
  StandbyLink::Done commit(schema::ItemWrite write);
  void adopt_after_restore(DutyPass& pass, const state::Snapshot& snapshot);
  io::Task<void> adopt(std::string node_id, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::map<std::string, Watch> watches_;  // by the key of the home
  std::map<std::string, MonoTime> renewals_;  // likewise
  MonoTime term_began_, next_adoption_;
  std::map<std::string, uint64_t> adopted_;  // by node: its modify index when it was looked at; UINT64_MAX: done
};

}  // namespace steppe::server
