#pragma once

#include <google/protobuf/arena.h>

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "agent/fleets/fleet.h"
#include "agent/model/group_index.h"
#include "agent/model/updates/protocol.h"
#include "agent/scheduler/group_table.h"
#include "agent/scheduler/plan_builder.h"
#include "agent/scheduler/reconcile.h"
#include "agent/scheduler/scheduler.h"

// What one evaluation works with, whatever its type. Only the schedulers of this folder include this.
namespace steppe::scheduler {

class EvalRun {
 public:
  EvalRun(const schema::Evaluation& eval, const schema::Job* job, const state::Snapshot& snapshot, NodeMemo& traits,
          model::ConstraintChecker& checker, const Options& options);

  const schema::Evaluation& eval;
  const schema::Job* job;  // null: purged
  const state::Snapshot& snapshot;
  model::ConstraintChecker& checker;
  const Options& options;
  uint64_t seed;
  SeededRng rng;
  Cluster cluster;
  Proposed proposed;
  Outcome out;
  PlanBuilder plan;
  PlacementRules rules;
  // Absent for a job that is judged as a whole.
  const std::optional<fleets::Fleet> fleet;

  // The job's allocs of the snapshot, decoded without their jobs; each job version decoded once.
  AllocSet load_allocs();
  // The alloc of that id; null: not of this job.
  const JobAlloc* member(const std::string& alloc_id) const;
  const state::AllocView& view_of(const schema::Allocation& alloc) const { return views_.at(&alloc); }
  // Judges the nodes of the loaded allocs.
  std::map<std::string, NodeFate> tainted_nodes() const;

  // Told to stop, but its node went down before the client could answer: it is lost.
  void mark_stopped_lost(const AllocSet& allocs, const std::map<std::string, NodeFate>& tainted);

  // Stops in the plan and frees what it holds.
  void stop(const StopAsk& ask);
  // Takes the last stop back.
  void undo_stop(const schema::Allocation& alloc);
  // What the namespace's quota has against one more alloc; nothing when it fits.
  std::optional<schema::AllocMetric> over_quota(const Chosen& chosen);

  // The table of a group of `of`, made on first use.
  GroupTable& table(const schema::Job& of, const schema::TaskGroup& group);
  // Tells every table that the node changed.
  void touch(uint32_t ordinal, std::string_view group, int64_t members);

  // The alloc in the plan, and its room taken. `base` has what the caller knows: name, previous, deployment.
  schema::Allocation& place(schema::Allocation base, const schema::TaskGroup& group, Chosen chosen);

  // May this evaluation evict, and up to which priority.
  std::optional<int64_t> preempt_below() const;

  void fail_group(const std::string& group, const schema::AllocMetric& metric);
  // Frees the tables of all other groups. A job may have thousands, and each placement is told to every table.
  void keep_tables_of(std::string_view group);
  // Null when that job has no such group.
  const schema::TaskGroup* group_of(const schema::Job& of, std::string_view name);
  bool failed(const std::string& group) const { return out.eval.failed_tg_allocs().contains(group); }
  void coalesce(const std::string& group);

  // Closes the evaluation: status, class eligibility, blocked evaluation.
  void finish();
  void annotate(const std::map<std::string, schema::DesiredUpdates>& desired);

 private:
  void fill_eligibility(schema::Evaluation& target) const;
  std::vector<JobMember> members_for(const GroupAsk& ask) const;
  PlacementRules rules_of(const schema::Job* job) const;

  google::protobuf::Arena decoded_allocs_;
  std::set<NodeId> unsure_nodes_;  // load_allocs() has not seen these to be ready.
  std::deque<schema::Job> jobs_;
  std::unordered_map<const schema::Allocation*, state::AllocView> views_;
  std::deque<GroupAsk> asks_;
  struct TableKey {
    const schema::Job* job;
    std::string group;
    auto operator<=>(const TableKey&) const = default;
  };
  std::vector<std::pair<TableKey, std::unique_ptr<GroupTable>>> tables_;
  std::map<TableKey, GroupTable*> table_of_;  // looked up only, as is the next
  std::map<const schema::Job*, model::GroupIndex> groups_of_;
  struct Eligibility {
    bool escaped = false;
    std::map<std::string, bool> classes;
    void add(const Feasible& feasible, const Cluster& cluster);
  };
  Eligibility dropped_;  // of the tables that are gone
  AllocSet members_;
  std::unordered_map<std::string_view, size_t> member_of_;
  struct GroupMembers {
    std::vector<const schema::Allocation*> known;  // to the snapshot
    std::vector<uint32_t> placed_on;
  };
  std::map<std::string, GroupMembers> by_group_;
  bool members_loaded_ = false;
  std::optional<Quota> quota_ = options.quota;  // as the plan leaves it
};

// Whether the group names no lasting storage that it writes to, and no CSI volume.
bool has_no_local_data(const schema::Job& job, const schema::TaskGroup& group);

// For an instance that can run only at its home and does not fit there. Chooses allocations of other services to evict
// from that node: they have no local data and no higher priority, and there is room for all of them on other nodes.
std::optional<Chosen> make_room_at_home(EvalRun& run, GroupTable& table, GroupTable::Request request);

// Gives each allocation that asks for all devices those that have come to its node, or have become healthy or free. It
// is updated in place, and its node restarts the task. Call it when the rest of the plan is complete.
void grow_device_grants(EvalRun& run, const AllocSet& allocs);

// service and batch.
void run_generic(EvalRun& run);
// system and sysbatch.
void run_system(EvalRun& run);

}  // namespace steppe::scheduler
