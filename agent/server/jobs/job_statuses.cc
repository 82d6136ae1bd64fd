#include <algorithm>
#include <format>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/schedule/hours.h"
#include "agent/model/schedule/pause.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/jobs/job_endpoint.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Outcome;
using state::Snapshot;
using state::Table;
using state::WatchKey;

namespace {

constexpr size_t kMostAllocsOnLoop = 20'000;

// Keys that rise from the newest to the oldest.
std::string newest_first(uint64_t modify_index) { return std::format("{:020}", UINT64_MAX - modify_index); }
std::string newest_first_token(std::string_view token) { return newest_first(parse_uint(token).value_or(0)); }

// A job's state in short. Notes the highest index that it is made of.
class StatusWriter {
 public:
  StatusWriter(const Snapshot& snapshot, int64_t max_allocs, uint64_t& index)
      : snapshot_(snapshot),
        counts_only_(max_allocs > 0 && std::cmp_greater(snapshot.alloc_count(), max_allocs)),
        index_(index) {}

  void write(const state::JobView& view, schema::JobStatusesJob& out) {
    const schema::Job job = view.decode();
    note(view.modify_index());
    out.set_id(job.id());
    out.set_namespace_(job.namespace_());
    out.set_name(job.name());
    out.set_type(job.type());
    out.set_node_pool(job.node_pool());
    *out.mutable_datacenters() = job.datacenters();
    out.set_priority(job.priority());
    out.set_version(job.version());
    out.set_submit_time(job.submit_time());
    out.set_modify_index(job.modify_index());
    out.set_parent_id(job.parent_id());
    out.set_stop(job.stop());
    out.set_status(job.status());
    out.set_is_pack(job.meta().contains("pack.name"));
    for (const schema::TaskGroup& group : job.task_groups())
      out.set_group_count_sum(out.group_count_sum() + group.count());
    if (view.periodic() || view.parameterized()) {
      schema::JobChildStatuses& children = *out.mutable_child_statuses();
      for (const state::JobView& child : snapshot_.jobs_by_parent(view.ns(), view.id())) {
        note(child.modify_index());
        children.add_items(std::string(state::text(child.status())));
      }
      return;
    }
    const auto allocs = snapshot_.allocs_by_job(view.ns(), view.id(), state::Incarnation::kAny);
    if (counts_only_) {
      count(allocs, out);
    } else {
      const bool has_hours = std::ranges::any_of(job.task_groups(), model::keeps_hours);
      for (const state::AllocView& alloc : allocs) {
        schema::JobStatusesAlloc& shown = *out.add_allocs();
        write(alloc, shown);
        if (has_hours) shown.set_has_paused_task(model::has_paused_task(alloc.decode(state::WithJob::kNo)));
      }
    }
    note_completed(job, allocs, out);
    if (const auto latest = snapshot_.latest_deployment(view.ns(), view.id()))
      write(*latest, *out.mutable_latest_deployment());
  }

  void write_nodes(schema::JobStatusesReply& reply) const {
    reply.clear_node_allocs();
    for (const auto& [node, live] : on_node_) (*reply.mutable_node_allocs())[node.text()] = live;
  }

 private:
  struct NodeHash {
    size_t operator()(const NodeId& id) const { return std::hash<std::string_view>()(as_text(id.bytes)); }
  };

  void note(uint64_t index) { index_ = std::max(index_, index); }

  // Decodes only the allocations of groups that can complete.
  void note_completed(const schema::Job& job, const std::vector<state::AllocView>& allocs,
                      schema::JobStatusesJob& out) const {
    std::set<std::string_view> groups;
    for (const schema::TaskGroup& group : job.task_groups()) {
      if (model::runs_once(job, group) || model::may_complete(job, group)) groups.insert(group.name());
    }
    if (groups.empty()) return;

    for (size_t i = 0; i < allocs.size(); ++i) {
      if (allocs[i].terminal() || !groups.contains(allocs[i].task_group())) continue;
      if (!model::rests_completed(allocs[i].decode(state::WithJob::kNo))) continue;
      out.set_completed_allocs(out.completed_allocs() + 1);
      if (!counts_only_) out.mutable_allocs(static_cast<int>(i))->set_completed(true);
    }
  }

  void count(const std::vector<state::AllocView>& allocs, schema::JobStatusesJob& out) {
    std::map<std::pair<state::ClientStatus, uint64_t>, int64_t> counts;
    for (const state::AllocView& alloc : allocs) {
      note(alloc.modify_index());
      ++counts[{alloc.client_status(), alloc.job().version()}];
      if (!alloc.client_terminal()) ++on_node_[alloc.node_id()];
    }

    for (const auto& [kind, number] : counts) {
      schema::JobAllocCount& one = *out.add_alloc_counts();
      one.set_client_status(std::string(state::text(kind.first)));
      one.set_job_version(kind.second);
      one.set_count(number);
    }
  }

  void write(const state::AllocView& view, schema::JobStatusesAlloc& out) {
    note(view.modify_index());
    out.set_id(view.id().text());
    out.set_group(std::string(view.task_group()));
    out.set_client_status(std::string(state::text(view.client_status())));
    out.set_node_id(view.node_id().text());
    out.set_job_version(view.job().version());
    out.mutable_deployment_status()->set_canary(view.canary());
    if (const auto healthy = view.healthy()) out.mutable_deployment_status()->set_healthy(*healthy);
    // Only what did not end well is looked at again.
    if (view.client_status() == state::ClientStatus::kFailed) {
      out.set_followup_eval_id(view.decode(state::WithJob::kNo).followup_eval_id());
    }
  }

  void write(const state::DeploymentView& view, schema::JobStatusesLatestDeployment& out) {
    note(view.modify_index());
    const schema::Deployment deployment = view.decode();
    out.set_id(deployment.id());
    out.set_is_active(view.active());
    out.set_job_version(deployment.job_version());
    out.set_status(deployment.status());
    out.set_status_description(deployment.status_description());
    bool all = !deployment.task_groups().empty();
    bool waits = false;
    for (const auto& [name, group] : deployment.task_groups()) {
      all = all && (group.auto_promote() || group.desired_canaries() == 0);
      waits = waits || (group.desired_canaries() > 0 && !group.promoted());
    }
    out.set_all_auto_promote(all);
    out.set_requires_promotion(view.active() && waits);
  }

  const Snapshot& snapshot_;
  const bool counts_only_;
  uint64_t& index_;
  std::unordered_map<NodeId, int64_t, NodeHash> on_node_;
};

// Returns the highest index of what it wrote.
uint64_t write_statuses(const Snapshot& snapshot, const std::vector<state::JobView>& jobs, int64_t max_allocs,
                        schema::JobStatusesReply& reply) {
  uint64_t index = 0;
  StatusWriter writer(snapshot, max_allocs, index);
  reply.clear_jobs();
  for (const state::JobView& job : jobs) writer.write(job, *reply.add_jobs());
  writer.write_nodes(reply);
  return index;
}

}  // namespace

// Jobs that changed last come first. The answer's index is that of what it shows, so changes of other jobs wake nobody,
// unless it shows too many allocs to look at after each change.
io::Task<Outcome<>> JobEndpoint::statuses(const schema::JobStatusesRequest& request, const Call& call,
                                          schema::JobStatusesReply& reply) {
  std::set<std::pair<std::string, std::string>> only;
  for (const schema::JobReference& job : request.jobs()) {
    only.emplace(job.namespace_().empty() ? "default" : job.namespace_(), job.id());
  }
  const bool everywhere = call.space() == "*" || !only.empty();
  size_t shown = 0;
  std::vector<state::JobView> paged;
  const auto choose = [&](const Snapshot& snapshot) -> Outcome<> {
    paged.clear();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Job::descriptor(), newest_first_token));
    std::vector<state::JobView> jobs;
    snapshot.each_job("", state::Order::kForward, [&](const state::JobView& job) {
      const bool asked = only.empty() || only.contains({std::string(job.ns()), std::string(job.id())});
      const bool here = (everywhere || job.ns() == call.space()) && call.allows(job.ns());
      if (asked && here && (request.include_children() || job.parent_id().empty())) jobs.push_back(job);
      return true;
    });
    std::ranges::stable_sort(jobs, std::greater(), &state::JobView::modify_index);
    if (page.reverse()) std::ranges::reverse(jobs);
    for (const state::JobView& job : jobs) {
      const std::string token = std::to_string(job.modify_index());
      if (page.take(newest_first(job.modify_index()), token, [&] { return job.decode(); })) paged.push_back(job);
      if (page.done()) break;
    }
    return page.finish(reply.mutable_meta());
  };

  Snapshot large;  // whose jobs are still to be written
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kJobs), WatchKey::whole(Table::kAllocs), WatchKey::whole(Table::kDeployments)};
    STEPPE_TRY_VOID(choose(snapshot));
    const size_t shown_before = std::exchange(shown, paged.size());

    size_t allocs = 0;
    for (const state::JobView& job : paged) allocs += job.alloc_count();
    large = allocs > kMostAllocsOnLoop ? snapshot : Snapshot();
    if (large)
      return std::max({snapshot.table_index(Table::kJobs), snapshot.table_index(Table::kAllocs),
                       snapshot.table_index(Table::kDeployments)});

    const uint64_t index = write_statuses(snapshot, paged, request.max_allocs(), reply);
    // A job that is gone shows in no other's index.
    return shown < shown_before || shown == 0 ? snapshot.table_index(Table::kJobs) : index;
  };
  STEPPE_CO_TRY_VOID(co_await answer(core_, request.query(), call, reply.mutable_meta(), look));

  auto write = [&] { return write_statuses(large, paged, request.max_allocs(), reply); };
  if (large) (void)co_await run_by_size(core_, SIZE_MAX, write);
  co_return Outcome<>();
}

}  // namespace steppe::server
