#include "agent/server/tenancy/namespace_removal.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/acl/deleted_namespaces.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/sweeper/sweeper.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::server {

using state::Snapshot;

namespace {

constexpr Duration kVolumeSearchLimit = std::chrono::seconds(10);
constexpr size_t kNodesAskedAtOnce = 32;
constexpr size_t kMaxVolumesNamed = 10;
constexpr size_t kMaxObstaclesNamed = 5;
constexpr int kMaxIdsReaped = 5'000;  // of each kind, in one log entry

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
    search.reasons.insert(std::format("namespace \"{0}\" has the named volume {1} on node {2}: {3} deletes it",
                                      search.space, volume.name(), node.name(),
                                      CommandLine("container volume remove")
                                          .in(search.space)
                                          .option("-node-id", node.id().short_text())
                                          .operand(volume.name())
                                          .quoted()));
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

// Garbage collection would take hours, in which a new namespace of the same name would list them.
io::Task<endpoint::Outcome<>> reap_finished_work(Core& core, std::string space) {
  while (true) {
    const Snapshot snapshot = core.store.snapshot();
    schema::LogGcReap command;
    snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
      if (alloc.ns() == space && alloc.client_terminal()) command.add_alloc_ids(alloc.id().text());
      return command.alloc_ids_size() < kMaxIdsReaped;
    });
    snapshot.each_eval({}, state::Order::kForward, [&](const state::EvalView& eval) {
      if (eval.ns() == space && eval.terminal()) command.add_eval_ids(eval.id().text());
      return command.eval_ids_size() < kMaxIdsReaped;
    });
    snapshot.each_deployment({}, state::Order::kForward, [&](const state::DeploymentView& deployment) {
      if (deployment.ns() == space && !deployment.active()) command.add_deployment_ids(deployment.id().text());
      return command.deployment_ids_size() < kMaxIdsReaped;
    });

    const int most = std::max({command.alloc_ids_size(), command.eval_ids_size(), command.deployment_ids_size()});
    command.set_unix_ns(core.loop.wall().unix_ns);
    if (most > 0) STEPPE_CO_TRY_VOID(co_await core.commands.propose(schema::LOG_GC_REAP, command));
    if (most < kMaxIdsReaped) co_return endpoint::Outcome<>();
  }
}

// One entry each, since a policy may have a mebibyte.
io::Task<endpoint::Outcome<>> end_policies(Core& core, std::string space) {
  const std::vector<schema::ACLPolicy> policies = tables::kAclPolicies.list(core.store.snapshot());
  for (const schema::ACLPolicy& listed : policies) {
    auto stored = tables::kAclPolicies.find_or_new(core.store.snapshot(), listed.name());
    if (!acl::names_namespace(stored.row, space)) continue;

    stored.row.add_deleted_namespaces(space);
    STEPPE_CO_TRY_VOID(co_await ItemBatch().update(stored).commit(core));
  }
  co_return endpoint::Outcome<>();
}

// Nodes would report an erased home again. They keep a release, and the files stay.
io::Task<endpoint::Outcome<>> release_homes(Core& core, std::string space) {
  const std::vector<schema::Home> homes = tables::kHomes.list(core.store.snapshot());
  for (const schema::Home& listed : homes) {
    if (listed.namespace_() != space) continue;

    const Snapshot snapshot = core.store.snapshot();
    std::optional<schema::Home> home = tables::kHomes.find(snapshot, volumes::home_key(listed));
    if (!home) continue;
    for (schema::HomeCopy& copy : *home->mutable_copies()) {
      copy.set_released(true);
      copy.set_accepted(true);
    }

    ItemBatch batch;
    for (schema::ItemWrite& write : volumes::home_writes(snapshot, *home)) batch.add(std::move(write));
    if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }
  co_return endpoint::Outcome<>();
}

}  // namespace

std::vector<std::string> what_keeps_namespace(const Snapshot& snapshot, const std::string& name,
                                              const std::string& region) {
  std::vector<std::string> jobs, allocs, variables;
  const auto add = [](std::vector<std::string>& names, std::string_view one) {
    names.emplace_back(names.size() < kMaxObstaclesNamed ? one : "and more");
    return names.size() <= kMaxObstaclesNamed;
  };
  snapshot.each_job(state::job_key(name, ""), state::Order::kForward, [&](const state::JobView& job) {
    return job.ns() == name && (job.status() == state::JobStatus::kDead || add(jobs, job.id()));
  });
  snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
    return alloc.client_terminal() || alloc.ns() != name || add(allocs, alloc.id().short_text());
  });
  each_variable(snapshot, {.space = name}, [&](const VariableRow& row) { return add(variables, row.path()); });

  // Programs match on Nomad's sentences, so the names follow them.
  std::vector<std::string> errors;
  const auto sentence = [&](const char* what) {
    return std::format("namespace \"{}\" has {} in regions: [{}]", name, what, region);
  };
  for (const auto& [names, what] : {std::pair{&jobs, "non-terminal jobs"},
                                    {&allocs, "non-terminal allocations"},
                                    {&variables, "variables associated with it"}}) {
    if (!names->empty()) errors.push_back(std::format("{} ({})", sentence(what), join(*names, ", ")));
  }
  if (volumes::has_volumes(snapshot, name)) errors.push_back(sentence("volumes associated with it"));
  for (const schema::FloatingAddress& declared : tables::kFloatingAddresses.list(snapshot)) {
    if (declared.namespace_() != name) continue;
    errors.push_back(std::format("namespace \"{}\" has a floating address: {} removes it", name,
                                 CommandLine("address remove").operand(declared.address()).quoted()));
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
  STEPPE_CO_TRY_VOID(co_await reap_finished_work(core, name));
  STEPPE_CO_TRY_VOID(co_await release_homes(core, name));
  STEPPE_CO_TRY_VOID(co_await end_policies(core, name));

  // The sweeper lets a new grant wait for its job, which a namesake of the namespace could bring.
  ItemBatch batch;
  state::each_item_below(core.store.snapshot(), tables::kJobGrants, name + "/", [&](const state::ItemView& item) {
    batch.erase(tables::kJobGrants, item.id());
    return true;
  });
  STEPPE_CO_TRY(const uint64_t index, co_await batch.erase(tables::kNamespaces, name).commit(core));

  const endpoint::Outcome<> swept = co_await sweep_now(core);
  if (!swept.ok()) core.log.warn("the rows of a deleted namespace are erased later", {{"error", swept.error()}});
  co_return index;
}

}  // namespace steppe::server
