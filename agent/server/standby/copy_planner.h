#pragma once

#include <map>
#include <string>

#include "agent/server/standby/standby_link.h"
#include "agent/server/standby/standby_rules.h"

namespace steppe::server {

// Plans the operations of each set's row in tables::kStandbys. The first that applies is taken:
//
//   a running failover, an automatic one, a step of a handover, a refresh, the deletion of the copy
//
// Renewals of leases are kept in memory. A new leader counts from the start of its term, which is later than any
// renewal that an earlier leader can have confirmed. Loop thread.
class CopyPlanner final : public DataPlanner {
 public:
  explicit CopyPlanner(VolumeContext& context);

  void begin_term() override;
  DataPlan plan(const state::Snapshot& snapshot, const std::string& key) override;

  // Puts off the failover of the allocation's instance. kDenied: it is too late for that.
  Result<> renew_lease(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc);
  // Asks for a handover, since the allocation's node shuts down. kDenied: the node has nothing more to wait for.
  Result<> note_shutdown(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc);

 private:
  using Done = DataOperation::Done;

  // What this leader has seen of a set, and no row has.
  struct Watch {
    std::optional<MonoTime> refreshed_at = {};  // when the last refresh ended, or the first wait began
    bool retries_soon = true;
    bool inherited = false;  // from an earlier leader, and without a failover since
    std::string last_source;  // the home at the last refresh
    std::optional<WallTime> last_event = {};  // the stop or restore that the last refresh has followed
    std::optional<MonoTime> disk_died_at = {};
    MonoTime shuts_down_until = {};  // The home's node repeats its word while it waits.
    bool has_tried_last_copy = false;  // since the set has had to leave its home
    bool begins_failover = false;  // The entry is on its way to the log.
  };

  bool is_leaving(const state::Snapshot& snapshot, const volumes::DataSet& set) const;
  std::optional<schema::Failover> due_failover(const state::Snapshot& snapshot, const volumes::DataSet& set);
  std::optional<DataOperation> next_of_handover(const state::Snapshot& snapshot, const StandbyPlan& plan);
  StandbyPlan standby_plan_of(const state::Snapshot& snapshot, const std::string& key);
  DataPlan plan_copy(const state::Snapshot& snapshot, const std::string& key, const StandbyPlan& plan);
  // Returns nothing if only a change of the rows can make it due.
  std::optional<MonoTime> refresh_due_at(const state::Snapshot& snapshot, const StandbyPlan& plan);
  Duration since_renewal(const std::string& key) const;
  void forget_former_home(const std::string& key);

  Done begin_due_failover(std::string key, std::stop_token stop);
  Done fail_over(schema::Standby standby, std::stop_token stop);
  Done go_back(schema::InstanceName instance, std::stop_token stop);
  Done refresh(StandbyPlan plan, std::stop_token stop);
  Done refuse_requests(schema::InstanceName instance, std::string why, std::stop_token stop);
  Done remove(schema::InstanceName instance, std::stop_token stop);

  VolumeContext& context_;
  Core& core_;
  std::map<std::string, Watch> watches_;  // by the key of the home
  std::map<std::string, MonoTime> renewals_;  // likewise
  MonoTime term_began_, prune_renewals_at_;
  uint64_t term_index_ = 0;  // of the state when the term began

  // The homes of a project that have data share one plan, but for the first. It takes a look at each of them.
  struct ProjectPlan {
    uint64_t index = 0;  // of the state
    std::string job_id;
    StandbyPlan plan;
  };
  std::optional<ProjectPlan> last_project_;
};

}  // namespace steppe::server
