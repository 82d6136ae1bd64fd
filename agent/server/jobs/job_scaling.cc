#include <algorithm>
#include <cstring>
#include <format>
#include <functional>

#include "agent/endpoint/denial.h"
#include "agent/model/alloc_status.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/query.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/jobs/job_items.h"
#include "agent/state/addresses/address_admission.h"
#include "agent/state/digest.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using endpoint::rpc_error;
using state::Snapshot;
using state::Table;
using state::WatchKey;

namespace {

// The group's new count, when it may have it.
Outcome<> check_scale(const Snapshot& snapshot, const state::JobView& view, const schema::TaskGroup& group,
                      const schema::JobScaleRequest& request) {
  const int64_t count = request.count();
  if (view.type() == state::JobType::kSystem && count > 1) {
    return bad_request("jobs of type \"system\" can only be scaled between 0 and 1");
  }
  if (group.has_scaling() && count < group.scaling().min()) {
    return bad_request(
        std::format("group count was less than scaling policy minimum: {} < {}", count, group.scaling().min()));
  }
  if (group.has_scaling() && group.scaling().has_max() && count > group.scaling().max()) {
    return bad_request(
        std::format("group count was greater than scaling policy maximum: {} > {}", count, group.scaling().max()));
  }
  const auto latest = snapshot.latest_deployment(view.ns(), view.id());
  if (latest && latest->active() && latest->job_create_index() == view.create_index()) {
    return bad_request("job scaling blocked due to active deployment");
  }
  if (request.job_modify_index() > 0 && request.job_modify_index() != view.job_modify_index()) {
    return rpc_error(std::format("Enforcing job modify index {}: job exists with conflicting job modify index: {}",
                                 request.job_modify_index(), view.job_modify_index()));
  }
  return {};
}

Outcome<> check_total_count(const schema::Job& job, int64_t most) {
  if (most == 0) return {};
  int64_t left = most;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (group.count() > left)
      return bad_request(std::format("total count was greater than configured job_max_count: {}", most));
    left -= group.count();
  }
  return {};
}

Outcome<> check_scale_request(const schema::JobScaleRequest& request) {
  if (request.job_id().empty()) return bad_request("missing job ID");
  if (!request.target().contains("Group") || request.target().at("Group").empty())
    return bad_request("missing task group name for scaling action");
  if (!request.has_count()) return {};
  if (request.error()) return bad_request("scaling action should not contain count if error is true");
  if (request.count() < 0) return bad_request("scaling action count can't be negative");
  return {};
}

void count_alloc(const state::AllocView& alloc, schema::TaskGroupScaleStatus& group) {
  group.set_placed(group.placed() + 1);
  if (alloc.client_status() == state::ClientStatus::kRunning) group.set_running(group.running() + 1);
  const auto healthy = alloc.healthy();
  if (healthy && *healthy) group.set_healthy(group.healthy() + 1);
  if (healthy && !*healthy) group.set_unhealthy(group.unhealthy() + 1);
}

// Made of the names that it belongs to: a policy keeps its id for as long as its group has one.
Uuid policy_id(const schema::Job& job, std::string_view owner) {
  Uuid id;
  for (size_t half = 0; half < 2; ++half) {
    const uint64_t value = state::Digest(half + 1).add(job.namespace_()).add(job.id()).add(owner).value();
    std::memcpy(id.bytes.data() + half * 8, &value, 8);
  }
  id.bytes[6] = (id.bytes[6] & std::byte{0x0f}) | std::byte{0x80};  // a UUID of version 8: of our own making
  id.bytes[8] = (id.bytes[8] & std::byte{0x3f}) | std::byte{0x80};
  return id;
}

schema::ScalingPolicy shown_policy(const schema::Job& job, const schema::TaskGroup& group, schema::ScalingPolicy policy,
                                   const schema::Task* task = nullptr) {
  const std::string owner =
      task == nullptr ? group.name() : std::format("{0}{3}{1}{3}{2}", group.name(), task->name(), policy.type(), '\0');
  policy.set_id(policy_id(job, owner).text());
  if (task != nullptr) (*policy.mutable_target())["Task"] = task->name();
  if (policy.type().empty()) policy.set_type("horizontal");
  (*policy.mutable_target())["Namespace"] = job.namespace_();
  (*policy.mutable_target())["Job"] = job.id();
  (*policy.mutable_target())["Group"] = group.name();
  policy.set_create_index(job.create_index());
  policy.set_modify_index(job.job_modify_index());
  return policy;
}

// Calls visit(job, policy) for each policy of the namespace.
// By the method's own capability, or as one who both lists and reads jobs.
bool sees_policies(const endpoint::Call& call, std::string_view space) {
  using enum endpoint::Capability;
  const auto holds = [&](endpoint::Capability capability) { return call.identity().allows(capability, space); };
  const bool lists = call.row().method == endpoint::Method::kScalingListPolicies;
  return holds(lists ? kListScalingPolicies : kReadScalingPolicy) || (holds(kListJobs) && holds(kReadJob));
}

void each_policy(const Snapshot& snapshot, const endpoint::Call& call,
                 const std::function<void(const schema::Job&, const schema::ScalingPolicy&)>& visit) {
  snapshot.each_job("", state::Order::kForward, [&](const state::JobView& view) {
    if ((call.space() != "*" && view.ns() != call.space()) || !sees_policies(call, view.ns()) || view.stop())
      return true;
    const schema::Job job = view.decode();
    for (const schema::TaskGroup& group : job.task_groups()) {
      if (group.has_scaling()) visit(job, shown_policy(job, group, group.scaling()));
      for (const schema::Task& task : group.tasks()) {
        for (const schema::ScalingPolicy& policy : task.scaling_policies())
          visit(job, shown_policy(job, group, policy, &task));
      }
    }
    return true;
  });
}

}  // namespace

void show_policies(schema::Job* job) {
  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    if (group.has_scaling()) *group.mutable_scaling() = shown_policy(*job, group, group.scaling());
    for (schema::Task& task : *group.mutable_tasks()) {
      for (schema::ScalingPolicy& policy : *task.mutable_scaling_policies())
        policy = shown_policy(*job, group, policy, &task);
    }
  }
}

io::Task<Outcome<>> JobEndpoint::scale(const schema::JobScaleRequest& request, const Call& call,
                                       schema::JobRegisterReply& reply) {
  STEPPE_CO_TRY_VOID(check_scale_request(request));
  schema::LogJobRegister command;
  schema::ScalingEvent event;
  event.set_time(core_.loop.wall().unix_ns);
  event.set_message(request.message());
  event.set_error(request.error());
  *event.mutable_meta() = request.meta();
  if (request.has_count()) event.set_count(request.count());
  {
    const Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY_VOID(check_registration_allowed(snapshot));
    const auto view = snapshot.job(call.space(), request.job_id());
    if (!view) co_return endpoint::Failure(404, Code::kNotFound, std::format("job \"{}\" not found", request.job_id()));
    schema::Job& job = *command.mutable_job();
    job = view->decode();
    const std::string& name = request.target().at("Group");
    const auto group = std::ranges::find(*job.mutable_task_groups(), name, &schema::TaskGroup::name);
    if (group == job.mutable_task_groups()->end()) {
      co_return bad_request(std::format("task group \"{}\" specified for scaling does not exist in job", name));
    }
    reply.set_job_modify_index(view->modify_index());
    reply.mutable_meta()->set_index(snapshot.index());
    event.set_previous_count(group->count());
    if (!request.has_count()) {  // a message of the autoscaler, with nothing to do
      co_return co_await note_scaling(core_, call.space(), request.job_id(), name, std::move(event));
    }
    STEPPE_CO_TRY_VOID(check_scale(snapshot, *view, *group, request));
    const bool grows = request.count() > group->count();
    group->set_count(request.count());
    if (grows) STEPPE_CO_TRY_VOID(check_total_count(job, core_.settings.max_job_count));
    if (const auto refusals = addresses::errors_of(snapshot, job); grows && !refusals.empty())
      co_return bad_request(refusals.front());
    if (auto source = job_source(snapshot, view->ns(), view->id(), view->version())) {
      *command.mutable_submission() = *std::move(source);
    }
    command.set_expected_index(view->job_modify_index());
    if (has_own_work(job)) {
      *command.mutable_eval() = new_eval(core_, job.namespace_(), job.id(), job.type(), job.priority(), "job-scaling");
      reply.set_eval_id(command.eval().id());
    }
  }
  command.set_unix_ns(core_.loop.wall().unix_ns);
  command.mutable_job()->set_submit_time(command.unix_ns());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_REGISTER, command));
  note_version(core_, {call.space(), request.job_id(), done.index, "scaled", &call.identity()});
  reply.set_job_modify_index(done.job_modify_index);
  if (command.has_eval()) {
    reply.set_eval_create_index(done.index);
    event.set_eval_id(command.eval().id());
  }
  reply.mutable_meta()->set_index(done.index);
  // The job is scaled: an event that could not be kept is not the caller's concern.
  const Outcome<> noted =
      co_await note_scaling(core_, call.space(), request.job_id(), request.target().at("Group"), std::move(event));
  if (!noted.ok()) core_.log.warn("scaling event not kept", {{"job", request.job_id()}, {"error", noted.error()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::scale_status(const schema::JobSpecificRequest& request, const Call& call,
                                              schema::JobScaleStatusReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::job(call.space(), request.job_id()),
            WatchKey::of_job(Table::kAllocs, call.space(), request.job_id())};
    reply.clear_job_scale_status();
    const auto view = snapshot.job(call.space(), request.job_id());
    if (!view) return snapshot.index();
    const schema::Job job = view->decode();
    schema::JobScaleStatus& status = *reply.mutable_job_scale_status();
    status.set_job_id(job.id());
    status.set_namespace_(job.namespace_());
    status.set_job_create_index(job.create_index());
    status.set_job_modify_index(job.modify_index());
    status.set_job_stopped(job.stop());
    const schema::JobScalingEvents events = scaling_events(snapshot, *view);
    for (const schema::TaskGroup& group : job.task_groups()) {
      schema::TaskGroupScaleStatus& shown = (*status.mutable_task_groups())[group.name()];
      shown.set_desired(group.count());
      const auto kept = events.groups().find(group.name());
      if (kept != events.groups().end()) *shown.mutable_events() = kept->second.items();
    }
    uint64_t index = view->modify_index();
    for (const state::AllocView& alloc :
         snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
      const auto group = status.mutable_task_groups()->find(std::string(alloc.task_group()));
      if (alloc.canary() || alloc.terminal() || group == status.mutable_task_groups()->end()) continue;
      count_alloc(alloc, group->second);
      index = std::max(index, alloc.modify_index());
    }
    return index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> JobEndpoint::list_policies(const schema::ScalingPolicyListRequest& request, const Call& call,
                                               schema::ScalingPolicyListReply& reply) {
  if (call.space() != "*" && !sees_policies(call, call.space()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of({endpoint::Capability::kListScalingPolicies}, call.space()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kJobs)};
    reply.clear_policies();
    each_policy(snapshot, call, [&](const schema::Job& job, const schema::ScalingPolicy& policy) {
      const bool wanted = (request.job().empty() || job.id() == request.job()) &&
                          (request.type().empty() || policy.type().starts_with(request.type())) &&
                          policy.id().starts_with(request.query().prefix());
      if (!wanted) return;
      schema::ScalingPolicyStub& stub = *reply.add_policies();
      stub.set_id(policy.id());
      stub.set_enabled(policy.enabled());
      stub.set_type(policy.type());
      *stub.mutable_target() = policy.target();
      stub.set_create_index(policy.create_index());
      stub.set_modify_index(policy.modify_index());
    });
    return snapshot.table_index(Table::kJobs);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> JobEndpoint::get_policy(const schema::ScalingPolicySpecificRequest& request, const Call& call,
                                            schema::SingleScalingPolicyReply& reply) {
  if (call.space() != "*" && !sees_policies(call, call.space()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of({endpoint::Capability::kReadScalingPolicy}, call.space()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kJobs)};
    reply.clear_policy();
    each_policy(snapshot, call, [&](const schema::Job&, const schema::ScalingPolicy& policy) {
      if (policy.id() == request.id()) *reply.mutable_policy() = policy;
    });
    return reply.has_policy() ? reply.policy().modify_index() : snapshot.table_index(Table::kJobs);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

}  // namespace steppe::server
