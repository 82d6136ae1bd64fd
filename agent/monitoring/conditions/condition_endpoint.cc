#include "agent/monitoring/conditions/condition_endpoint.h"

#include <algorithm>

#include "agent/endpoint/denial.h"
#include "agent/model/cron.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/monitoring/conditions/right_conditions.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/logs/failure_output.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {
namespace {

using endpoint::Capability;

constexpr Duration kCatchUpLimit = std::chrono::seconds(2);
constexpr int kMostOfOneKind = 500;

std::string asked_space(const schema::ConditionListRequest& request) {
  return request.query().namespace_().empty() ? "default" : request.query().namespace_();
}

// Who may see nothing is refused, since an empty list would say that all is well.
endpoint::Lack lack_to_ask(const std::string& space, const schema::ConditionListRequest& request) {
  const bool of_node = request.job_id().empty() && !request.node_id().empty();
  return endpoint::lack_of({of_node ? Capability::kNodeRead : Capability::kReadJob}, space);
}

bool may_ask(const endpoint::Identity& who, const std::string& space, const schema::ConditionListRequest& request) {
  const auto holds = [&](Capability capability) {
    return space == "*" ? who.allows_somewhere(capability) : who.allows(capability, space);
  };
  const bool jobs = holds(Capability::kReadJob);
  const bool nodes = who.allows(Capability::kNodeRead, {});
  if (!request.job_id().empty()) return jobs;
  if (!request.node_id().empty()) return nodes;
  return jobs || nodes || holds(Capability::kHostVolumeRead) || who.allows(Capability::kOperatorRead, {});
}

bool is_visible(const schema::Condition& condition, const endpoint::Identity& who) {
  if (const std::string& space = condition.namespace_(); !space.empty()) {
    const bool of_volume = condition.job_id().empty();
    return who.allows(Capability::kReadJob, space) || (of_volume && who.allows(Capability::kHostVolumeRead, space));
  }

  const bool of_nodes = !condition.node_id().empty() || condition.kind() == kRolloutPaused.name;
  return who.allows(of_nodes ? Capability::kNodeRead : Capability::kOperatorRead, {});
}

bool is_asked_for(const schema::Condition& condition, const schema::ConditionListRequest& request,
                  const std::string& space) {
  if (!request.node_id().empty() && request.node_id() != condition.node_id()) return false;

  const bool in_space = space == "*" || space == condition.namespace_();
  if (!request.job_id().empty()) return in_space && std::ranges::contains(jobs_concerned(condition), request.job_id());
  // A node has volumes of all namespaces.
  return in_space || condition.namespace_().empty() || !request.node_id().empty();
}

// A run's conditions are kept under its parent, so it is examined when somebody asks for it alone.
ConditionMap conditions_of_run(const state::Snapshot& snapshot, const Subject& subject, WallTime now) {
  const auto run = snapshot.job(subject.space, subject.id);
  if (!run || run->parent_id().empty() || run->periodic() || !snapshot.job(subject.space, run->parent_id())) return {};

  JobHistory history;
  Findings findings = examine_job(snapshot, subject, now, history);
  ConditionMap out;
  for (auto& [id, finding] : findings.found) {
    finding.condition.set_since(run->submit_time());
    out[id] = std::move(finding.condition);
  }
  return out;
}

void quote_output(server::Core& core, const state::Snapshot& snapshot, schema::Condition& condition) {
  const auto output = server::failure_output(core, snapshot, condition.alloc_id(), condition.task());
  if (output)
    condition.set_task_output(output->standard_error.empty() ? output->standard_output : output->standard_error);
  explain_refused_file(snapshot, core.settings.acl.enabled ? rights::Acls::kOn : rights::Acls::kOff, condition);
}

}  // namespace

void ConditionEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kConditionList>(&ConditionEndpoint::list);
  methods.add<endpoint::Method::kPeriodicNext>(&ConditionEndpoint::next_launch);
  methods.add<endpoint::Method::kNodeFleet>(&ConditionEndpoint::fleet);
}

ConditionEndpoint::Done ConditionEndpoint::fleet(const schema::EmptyRequest& request, const endpoint::Call& call,
                                                 schema::FleetReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    describe_fleet(snapshot, call.identity(), reply);

    // A cluster without edge nodes does not wake this query for its allocations.
    keys = {state::WatchKey::whole(state::Table::kNodes)};
    if (reply.nodes().empty()) return snapshot.table_index(state::Table::kNodes);

    for (const state::Table table : {state::Table::kAllocs, state::Table::kJobs})
      keys.push_back(state::WatchKey::whole(table));
    for (const std::string_view kind : {tables::kMachines.name(), tables::kRollouts.name()})
      keys.push_back(state::WatchKey::item(kind, ""));
    return snapshot.index();
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

ConditionEndpoint::Done ConditionEndpoint::list(const schema::ConditionListRequest& request, const endpoint::Call& call,
                                                schema::ConditionListReply& reply) {
  if (!request.without().empty()) co_return co_await without(request, call, reply);

  const std::string space = asked_space(request);
  if (!may_ask(call.identity(), space, request))
    co_return endpoint::denied(call.identity(), lack_to_ask(space, request));

  co_await monitor_.catch_up(io::Deadline::in(core_.loop, kCatchUpLimit, call.deadline().stop));
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());

  std::vector<const schema::Condition*> shown;
  const auto offer = [&](const ConditionMap& conditions) {
    for (const auto& [id, condition] : conditions) {
      if (is_asked_for(condition, request, space) && is_visible(condition, call.identity()))
        shown.push_back(&condition);
    }
  };

  // A stale read on a follower gets each condition as it was at its start.
  const ConditionMap stored = monitor_.ready() ? ConditionMap() : load_set(snapshot, {tables::kConditions});
  const ConditionMap of_run = conditions_of_run(snapshot, Subject::job(space, request.job_id()), core_.loop.wall());
  offer(monitor_.ready() ? monitor_.tracker().active() : stored);
  offer(of_run);
  if (monitor_.ready() && request.pending()) offer(monitor_.tracker().pending());
  std::ranges::stable_sort(shown, std::greater(),
                           [](const auto* one) { return std::pair(severity_rank(one->severity()), one->since()); });

  std::map<std::string_view, int> of_kind;
  for (const schema::Condition* condition : shown) {
    if (++of_kind[condition->kind()] > kMostOfOneKind) {
      reply.set_omitted(reply.omitted() + 1);
      continue;
    }

    schema::Condition& out = *reply.add_conditions() = *condition;
    if (!call.identity().allows(Capability::kReadJob, out.namespace_())) out.clear_used_by();
    if (!out.task().empty() && call.identity().allows(Capability::kReadLogs, out.namespace_()))
      quote_output(core_, snapshot, out);
  }
  co_return endpoint::Outcome<>();
}

ConditionEndpoint::Done ConditionEndpoint::without(const schema::ConditionListRequest& request,
                                                   const endpoint::Call& call, schema::ConditionListReply& reply) {
  const std::string space = asked_space(request);
  const endpoint::Identity& who = call.identity();
  if (!who.allows(Capability::kNodeRead, {}))
    co_return endpoint::denied(who, endpoint::lack_of({Capability::kNodeRead}, space));
  if (!request.job_id().empty() || !request.node_id().empty())
    co_return endpoint::bad_request("without cannot be combined with job_id or node_id");
  if (!core_.leader) co_return endpoint::bad_request("without needs the leader, so it cannot be combined with stale");

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take(call.deadline()));
  server::set_meta(core_, core_.store.snapshot().index(), reply.mutable_meta());
  schema::NodeLoss& loss = *reply.mutable_without();
  STEPPE_CO_TRY(loss, co_await predict_loss_(request.without()));

  // Whether anything is hidden would itself tell of other namespaces.
  loss.set_filtered(space != "*" || !who.allows(Capability::kManagement, {}));
  const auto is_hidden = [&](const schema::NodeLossEffect& effect) {
    return !is_asked_for(effect.condition(), request, space) || !is_visible(effect.condition(), who);
  };
  auto& effects = *loss.mutable_effects();
  effects.erase(std::remove_if(effects.begin(), effects.end(), is_hidden), effects.end());
  co_return endpoint::Outcome<>();
}

ConditionEndpoint::Done ConditionEndpoint::next_launch(const schema::JobSpecificRequest& request,
                                                       const endpoint::Call& call, schema::NextLaunchReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto job = snapshot.job(call.space(), request.job_id());
  if (!job) co_return endpoint::not_found("job");

  server::set_meta(core_, job->modify_index(), reply.mutable_meta());
  if (!job->periodic() || job->parameterized() || job->stop()) co_return endpoint::Outcome<>();

  STEPPE_CO_TRY(const std::optional<WallTime> next, model::next_launch(job->decode().periodic(), core_.loop.wall()));
  if (next) reply.set_next(next->unix_ns);
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::conditions
