#include "agent/server/tenancy/namespace_removal.h"

#include <format>
#include <set>

#include "agent/model/group_data.h"
#include "agent/schema/containers.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/sweeper/sweeper.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::server {

using state::Snapshot;

namespace {

constexpr Duration kVolumeSearchLimit = std::chrono::seconds(10);
constexpr size_t kNodesAskedAtOnce = 32;
constexpr size_t kMaxVolumesNamed = 10;

struct VolumeSearch {
  Core& core;
  endpoint::Caller* nodes;
  const std::string space;
  const io::Deadline deadline;
  const Snapshot snapshot = core.store.snapshot();
  std::vector<state::NodeView> waiting = {};
  std::set<std::string> reasons = {};
};

void add_recorded_volumes(VolumeSearch& search, const state::NodeView& node) {
  const std::string node_id = node.id().text();
  for (const schema::Home& home : volumes::homes_on(search.snapshot, node_id)) {
    const schema::HomeCopy* copy = volumes::copy_on(home, node_id);
    if (home.namespace_() != search.space || copy == nullptr) continue;

    for (const schema::HomeData& data : copy->data()) {
      if (data.kind() != model::kNamedVolume) continue;
      search.reasons.insert(
          std::format("namespace \"{}\" has the named volume {} on node {}, which does not answer: "
                      "bring the node back and remove the volume, or remove the node",
                      search.space, data.name(), node.name()));
    }
  }
}

io::Task<endpoint::Outcome<>> add_listed_volumes(VolumeSearch& search, state::NodeView node) {
  const bool may_answer = node.status() == state::NodeStatus::kReady && search.core.loop.now() < search.deadline.at;
  if (search.nodes == nullptr || !may_answer) co_return Error(Code::kUnavailable, "the node was not asked");

  schema::ContainerListRequest request;
  request.set_node_id(node.id().text());
  const endpoint::CallContext context{
      .home = &search.core.loop, .peer = {.role = endpoint::CertificateRole::kServer}, .deadline = search.deadline};
  STEPPE_CO_TRY(const auto reply,
                co_await search.nodes->call<endpoint::Method::kClientContainersVolumes>(request, context));

  for (const schema::ContainerVolume& volume : reply->volumes()) {
    if (volume.space() != search.space || volume.name().starts_with('.')) continue;
    search.reasons.insert(
        std::format("namespace \"{0}\" has the named volume {1} on node {2}: "
                    "`steppe container volume remove -namespace {0} -node-id {3} {1}` deletes it",
                    search.space, volume.name(), node.name(), node.id().short_text()));
  }
  co_return endpoint::Outcome<>();
}

io::Task<void> search_waiting_nodes(VolumeSearch& search) {
  while (!search.waiting.empty()) {
    const state::NodeView node = search.waiting.back();
    search.waiting.pop_back();

    const endpoint::Outcome<> listed = co_await add_listed_volumes(search, node);
    if (!listed.ok()) add_recorded_volumes(search, node);
  }
}

std::optional<state::JobView> first_job_of(const Snapshot& snapshot, const std::string& space) {
  std::optional<state::JobView> first;
  snapshot.each_job(state::job_key(space, ""), state::Order::kForward, [&](const state::JobView& job) {
    if (job.ns() == space) first = job;
    return false;
  });
  return first;
}

io::Task<endpoint::Outcome<>> purge_stopped_jobs(Core& core, std::string space) {
  while (true) {
    const Snapshot snapshot = core.store.snapshot();
    const std::optional<state::JobView> job = first_job_of(snapshot, space);
    if (!job) co_return endpoint::Outcome<>();
    if (job->status() != state::JobStatus::kDead)
      co_return endpoint::rpc_error(
          std::format("namespace \"{}\" has non-terminal jobs: {} has just started", space, job->id()));

    schema::LogJobDeregister command;
    command.set_namespace_(space);
    command.set_job_id(std::string(job->id()));
    command.set_purge(true);
    command.set_unix_ns(core.loop.wall().unix_ns);
    command.set_submit_time(command.unix_ns());
    STEPPE_CO_TRY_VOID(co_await core.commands.propose(schema::LOG_JOB_DEREGISTER, command));
  }
}

}  // namespace

std::vector<std::string> what_keeps_namespace(const Snapshot& snapshot, const std::string& name,
                                              const std::string& region) {
  bool jobs = false;
  snapshot.each_job(state::job_key(name, ""), state::Order::kForward, [&](const state::JobView& job) {
    jobs = job.ns() == name && job.status() != state::JobStatus::kDead;
    return job.ns() == name && !jobs;
  });
  bool allocs = false;
  snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
    allocs = !alloc.client_terminal() && alloc.ns() == name;
    return !allocs;
  });
  bool variables = false;
  each_variable(snapshot, {.space = name}, [&](const VariableRow&) {
    variables = true;
    return false;
  });
  std::vector<std::string> errors;
  for (const auto& [has, what] : {std::pair{jobs, "non-terminal jobs"},
                                  {allocs, "non-terminal allocations"},
                                  {variables, "variables associated with it"},
                                  {volumes::has_volumes(snapshot, name), "volumes associated with it"}}) {
    if (has) errors.push_back(std::format("namespace \"{}\" has {} in regions: [{}]", name, what, region));
  }
  return errors;
}

io::Task<std::vector<std::string>> what_nodes_keep(Core& core, endpoint::Caller* nodes, std::string name,
                                                   std::stop_token stop) {
  VolumeSearch search{core, nodes, std::move(name), io::Deadline::in(core.loop, kVolumeSearchLimit, std::move(stop))};
  search.snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    search.waiting.push_back(node);
    return true;
  });

  io::Scope askers(core.loop);
  for (size_t i = 0; i < kNodesAskedAtOnce; ++i) askers.spawn(search_waiting_nodes(search));
  co_await askers.join();

  std::vector<std::string> reasons(search.reasons.begin(), search.reasons.end());
  if (reasons.size() > kMaxVolumesNamed) {
    reasons.resize(kMaxVolumesNamed);
    reasons.push_back(std::format("and {} more named volumes", search.reasons.size() - kMaxVolumesNamed));
  }
  co_return reasons;
}

io::Task<endpoint::Outcome<uint64_t>> erase_namespace(Core& core, std::string name) {
  STEPPE_ASSERT(name != "default");
  STEPPE_CO_TRY_VOID(co_await purge_stopped_jobs(core, name));
  STEPPE_CO_TRY(const uint64_t index, co_await ItemBatch().erase(tables::kNamespaces, name).commit(core));

  const endpoint::Outcome<> swept = co_await sweep_now(core);
  if (!swept.ok()) core.log.warn("the rows of a deleted namespace are erased later", {{"error", swept.error()}});
  co_return index;
}

}  // namespace steppe::server
