#include <algorithm>
#include <format>
#include <set>
#include <utility>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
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

// Keys that rise from the newest to the oldest.
std::string newest_first(uint64_t modify_index) { return std::format("{:020}", UINT64_MAX - modify_index); }
std::string newest_first_token(std::string_view token) { return newest_first(parse_uint(token).value_or(0)); }

// A job's state in short. Notes the highest index that it is made of.
class StatusWriter {
 public:
  StatusWriter(const Snapshot& snapshot, uint64_t& index) : snapshot_(snapshot), index_(index) {}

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
    for (const state::AllocView& alloc : snapshot_.allocs_by_job(view.ns(), view.id(), state::Incarnation::kAny)) {
      write(alloc, *out.add_allocs());
    }
    if (const auto latest = snapshot_.latest_deployment(view.ns(), view.id()))
      write(*latest, *out.mutable_latest_deployment());
  }

 private:
  void note(uint64_t index) { index_ = std::max(index_, index); }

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
  uint64_t& index_;
};

}  // namespace

// Jobs that changed last come first. The answer's index is that of what it shows: changes of other jobs wake nobody.
io::Task<Outcome<>> JobEndpoint::statuses(const schema::JobStatusesRequest& request, const Call& call,
                                          schema::JobStatusesReply& reply) {
  std::set<std::pair<std::string, std::string>> only;
  for (const schema::JobReference& job : request.jobs()) {
    only.emplace(job.namespace_().empty() ? "default" : job.namespace_(), job.id());
  }
  const bool everywhere = call.space() == "*" || !only.empty();
  size_t shown = 0;
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kJobs), WatchKey::whole(Table::kAllocs), WatchKey::whole(Table::kDeployments)};
    reply.clear_jobs();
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
    uint64_t index = 0;
    StatusWriter writer(snapshot, index);
    for (const state::JobView& job : jobs) {
      const std::string token = std::to_string(job.modify_index());
      if (page.take(newest_first(job.modify_index()), token, [&] { return job.decode(); })) {
        writer.write(job, *reply.add_jobs());
      }
      if (page.done()) break;
    }
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    const auto count = static_cast<size_t>(reply.jobs_size());
    // A job that is gone shows in no other's index.
    if (count < shown || count == 0) index = snapshot.table_index(Table::kJobs);
    shown = count;
    return index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

}  // namespace steppe::server
