#include <algorithm>
#include <format>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/jobs/job_endpoint.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Outcome;
using endpoint::rpc_error;

namespace {

constexpr size_t kMaxPayload = size_t{16} << 10;

Outcome<> check_payload(const schema::ParameterizedJobConfig& wanted, const std::string& payload) {
  if (wanted.payload() == "required" && payload.empty()) {
    return rpc_error("Payload is not provided but required by parameterized job");
  }
  if (wanted.payload() == "forbidden" && !payload.empty()) {
    return rpc_error("Payload provided but forbidden by parameterized job");
  }
  if (payload.size() > kMaxPayload) {
    return rpc_error(std::format("Payload exceeds maximum size; {} > {}", payload.size(), kMaxPayload));
  }
  return {};
}

// Only keys that the job names, and all that it needs.
Outcome<> check_meta(const schema::ParameterizedJobConfig& wanted,
                     const google::protobuf::Map<std::string, std::string>& meta) {
  std::set<std::string> allowed(wanted.meta_required().begin(), wanted.meta_required().end());
  allowed.insert(wanted.meta_optional().begin(), wanted.meta_optional().end());
  std::vector<std::string> unknown;
  for (const auto& [key, value] : meta) {
    if (!allowed.contains(key)) unknown.push_back(key);
  }
  std::ranges::sort(unknown);
  if (!unknown.empty()) {
    return rpc_error(std::format("Dispatch request included unpermitted metadata keys: [{}]", join(unknown, " ")));
  }
  std::vector<std::string> missing;
  for (const std::string& key : wanted.meta_required()) {
    if (!meta.contains(key)) missing.push_back(key);
  }
  if (missing.empty()) return {};
  return rpc_error(std::format("Dispatch did not provide required meta keys: [{}]", join(missing, " ")));
}

// The parent's specification with what this run was given.
schema::Job make_child(const Core& core, const schema::Job& parent, const schema::JobDispatchRequest& request,
                       int64_t priority) {
  schema::Job child = parent;
  const int64_t now = core.loop.wall().unix_ns;
  const std::string prefix = request.id_prefix_template().empty() ? "" : request.id_prefix_template() + "-";
  const std::string tail = Uuid::random(core.rng).text().substr(0, 8);
  child.set_id(std::format("{}/dispatch-{}{}-{}", parent.id(), prefix, now / 1'000'000'000, tail));
  child.set_name(child.id());
  child.set_parent_id(parent.id());
  child.set_dispatched(true);
  child.set_dispatch_idempotency_token(request.write().idempotency_token());
  child.set_priority(priority);
  child.set_payload(request.data());
  for (const auto& [key, value] : request.meta()) (*child.mutable_meta())[key] = value;
  child.set_submit_time(now);
  child.clear_version();
  child.clear_version_tag();
  child.clear_stable();
  child.clear_create_index();
  child.clear_modify_index();
  child.clear_job_modify_index();
  child.clear_status();
  child.clear_status_description();
  return child;
}

// A request that is sent again finds what the first one made.
bool answer_again(const state::Snapshot& snapshot, const schema::Job& parent, const schema::JobDispatchRequest& request,
                  schema::JobDispatchReply& reply) {
  const std::string& token = request.write().idempotency_token();
  if (token.empty()) return false;
  for (const state::JobView& child : snapshot.jobs_by_parent(parent.namespace_(), parent.id())) {
    if (child.decode().dispatch_idempotency_token() != token) continue;
    reply.set_dispatched_job_id(std::string(child.id()));
    reply.set_job_create_index(child.create_index());
    reply.mutable_meta()->set_index(child.modify_index());
    return true;
  }
  return false;
}

}  // namespace

Outcome<> check_registration_allowed(const state::Snapshot& snapshot) {
  if (!scheduler_config(snapshot).reject_job_registration()) return {};
  return endpoint::Failure(403, Code::kDenied,
                           "Job registration, dispatch, and scale are disabled by the scheduler configuration");
}

io::Task<Outcome<>> JobEndpoint::dispatch(const schema::JobDispatchRequest& request, const Call& call,
                                          schema::JobDispatchReply& reply) {
  return dispatch_avoiding(call.space(), "", request, reply, &call.identity());
}

io::Task<Outcome<>> JobEndpoint::dispatch_avoiding(std::string space, std::string avoided,
                                                   const schema::JobDispatchRequest& request,
                                                   schema::JobDispatchReply& reply, const endpoint::Identity* by) {
  if (request.job_id().empty()) co_return rpc_error("missing parameterized job ID");
  schema::LogJobRegister command;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY_VOID(check_registration_allowed(snapshot));
    const auto view = snapshot.job(space, request.job_id());
    if (!view) co_return rpc_error("parameterized job not found");
    const schema::Job parent = view->decode();
    if (!model::is_parameterized(parent)) {
      co_return rpc_error(std::format("Specified job \"{}\" is not a parameterized job", parent.id()));
    }
    if (parent.stop()) co_return rpc_error(std::format("Specified job \"{}\" is stopped", parent.id()));
    STEPPE_CO_TRY_VOID(check_payload(parent.parameterized_job(), request.data()));
    STEPPE_CO_TRY_VOID(check_meta(parent.parameterized_job(), request.meta()));
    const int64_t priority = request.priority() == 0 ? parent.priority() : request.priority();
    if (priority < 1 || priority > core_.settings.max_priority) {
      co_return rpc_error(std::format("dispatch job priority must be between [1, {}]", core_.settings.max_priority));
    }
    if (answer_again(snapshot, parent, request, reply)) co_return Outcome<>();
    schema::Job& child = *command.mutable_job();
    child = make_child(core_, parent, request, priority);
    if (!avoided.empty()) {
      schema::Constraint& elsewhere = *child.add_constraints();
      elsewhere.set_l_target("${node.unique.name}");
      elsewhere.set_operand("!=");
      elsewhere.set_r_target(avoided);
    }
    // One that is periodic, too, is launched when its time comes.
    if (!model::is_periodic(child)) {
      *command.mutable_eval() =
          new_eval(core_, child.namespace_(), child.id(), child.type(), child.priority(), "job-register");
    }
  }
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_REGISTER, command));
  note_version(core_, {space, command.job().id(), done.index, "dispatched", by});
  reply.set_dispatched_job_id(command.job().id());
  reply.set_job_create_index(done.index);
  reply.set_eval_id(command.eval().id());
  if (command.has_eval()) reply.set_eval_create_index(done.index);
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::actions(const schema::JobSpecificRequest& request, const Call& call,
                                         schema::JobActionsReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto view = snapshot.job(call.space(), request.job_id());
  if (!view) co_return endpoint::Failure(404, Code::kNotFound, std::format("Unknown job \"{}\"", request.job_id()));
  const schema::Job job = view->decode();
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::Action& action : task.actions()) {
        schema::JobAction& out = *reply.add_actions();
        out.set_name(action.name());
        out.set_command(action.command());
        *out.mutable_args() = action.args();
        out.set_task_name(task.name());
        out.set_task_group_name(group.name());
      }
    }
  }
  reply.mutable_meta()->set_index(view->modify_index());
  reply.mutable_meta()->set_known_leader(core_.leader || core_.leader_known);
  co_return Outcome<>();
}

}  // namespace steppe::server
