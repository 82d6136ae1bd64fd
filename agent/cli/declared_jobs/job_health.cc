#include "agent/cli/declared_jobs/job_health.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/conditions.h"
#include "agent/cli/declared_jobs/job_comparison.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/cli/job/job_devices.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/groups/service_state.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"

namespace steppe::cli::declared {
namespace {

// Those that mean that an instance does not serve, although it may be running.
constexpr std::string_view kUnhealthyConditions[] = {"task-failing", "service-down",   "check-failing",
                                                     "unplaced",     "waits-for-home", "data-missing",
                                                     "task-waiting", "task-held-back", "route-refused"};

bool has_pending_main_task(const schema::TaskGroup& group, const schema::AllocListStub& alloc) {
  return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) {
    const auto state = alloc.task_states().find(task.name());
    if (state == alloc.task_states().end()) return true;
    return !task.has_lifecycle() && state->second.state() == "pending" && state->second.paused().empty();
  });
}

class JobHealth {
 public:
  JobHealth(Context& context, const schema::Job& job)
      : context_(context), job_(job), name_{job.id(), job.namespace_()} {}

  io::Task<Result<std::string>> pending() {
    // Read first: an evaluation that has ended has stored its deployment and allocations.
    schema::JobEvaluationsReply evals;
    STEPPE_CO_TRY_VOID(co_await read("/evaluations", &evals, "Evaluations"));
    for (const schema::Evaluation& eval : evals.evaluations()) {
      if (eval.status() == "pending" && eval.wait_until() == 0) co_return "it is being scheduled";
    }

    STEPPE_CO_TRY(const std::optional<schema::Deployment> latest, co_await latest_deployment(context_, name_));
    schema::Deployment deployment;
    if (latest && latest->job_version() == job_.version() && latest->job_create_index() == job_.create_index())
      deployment = *latest;

    if (job_.type() == "system") STEPPE_CO_TRY_VOID(co_await read_excused_nodes());
    Result<std::string> instances = co_await pending_instances();
    if (deployment.status() == "failed" && !instances.value_or("failed").empty())
      co_return Error(Code::kInvalid, "its deployment has failed");
    if (deployment.status() == "paused") co_return Error(Code::kInvalid, "its deployment is paused");

    if (deployment.status() != "running" || (!excused_nodes_.empty() && instances.value_or("failed").empty()))
      co_return instances;
    const auto needs_promotion = [](const auto& group) {
      return group.second.desired_canaries() > 0 && !group.second.auto_promote() && !group.second.promoted();
    };
    if (std::ranges::none_of(deployment.task_groups(), needs_promotion)) co_return "its deployment is running";
    co_return "its canaries need " +
        CommandLine("job promote").in(name_.space).operand(name_.id).quoted(context_.program());
  }

 private:
  io::Task<Result<>> read(const char* route, google::protobuf::Message* into, const char* list) {
    return context_.get_into(job_route(name_.id) + route, in_space(name_.space), into, list);
  }

  // Devices that are held or offline are not expected to take this version.
  io::Task<Result<>> read_excused_nodes() {
    const Result<schema::JobDevices> fleet = co_await fetch_devices(context_, name_);
    if (!fleet.ok()) co_return fleet.error().code() == Code::kNotFound ? Result<>() : Result<>(fleet.error());
    if (std::ranges::contains(fleet->stopped(), job_.version(), &schema::StoppedVersion::version))
      co_return Error(Code::kInvalid, "its version has failed on too many devices");

    for (const schema::JobDevice& device : fleet->devices()) {
      const bool is_held = !device.rule().empty() && device.target() != job_.version();
      if (is_held || !device.online()) excused_nodes_.insert(device.node_id());
    }
    co_return Result<>();
  }

  io::Task<bool> is_ready(const schema::TaskGroup& group, const schema::AllocListStub& alloc) {
    if (alloc.client_status() == "complete") co_return true;
    if (is_batch() || alloc.job_version() != job_.version() || has_pending_main_task(group, alloc)) co_return false;
    if (alloc.client_status() != "running" && alloc.client_status() != "pending") co_return false;

    // The node must answer: after a restore, the lost hosts' allocations count as running for a while.
    schema::AllocChecksReply checks;
    const std::string route = std::format("/v1/client/allocation/{}/checks", alloc.id());
    const Result<> answered = co_await context_.get_into(route, in_space(name_.space), &checks, "Results");
    if (!answered.ok()) co_return false;
    co_return std::ranges::all_of(checks.results(), [](const auto& check) {
      return check.second.status() == "success" || check.second.mode() == "readiness";
    });
  }

  io::Task<Result<std::string>> pending_instances() {
    schema::JobAllocationsReply allocs;
    STEPPE_CO_TRY_VOID(co_await read("/allocations", &allocs, "Allocations"));

    for (const schema::TaskGroup& group : job_.task_groups()) {
      if (model::is_one_off(group)) continue;

      // The newest allocation of each instance comes first.
      std::set<std::string> instances;
      int64_t ready = 0;
      for (const schema::AllocListStub& alloc : allocs.allocations()) {
        if (alloc.task_group() != group.name() || excused_nodes_.contains(alloc.node_id())) continue;
        if (alloc.desired_status() != "run" && !(is_batch() && alloc.job_version() == job_.version())) continue;
        if (!instances.insert(on_each_node() ? alloc.node_id() : alloc.name()).second) continue;

        if (is_batch() && alloc.client_status() == "failed" && job_.status() == "dead")
          co_return Error(Code::kInvalid, std::format("group \"{}\" has failed", group.name()));
        const bool counts = co_await is_ready(group, alloc);
        if (counts) ++ready;
      }

      const int64_t wanted = on_each_node() ? std::ssize(instances) : group.count();
      if (ready < wanted) {
        co_return std::format("{} of {} instances of group \"{}\" are {}", ready, wanted, group.name(),
                              is_batch() ? "complete" : "healthy");
      }
    }
    co_return "";
  }

  bool is_batch() const { return job_.type().ends_with("batch"); }
  bool on_each_node() const { return job_.type().starts_with("sys"); }

  Context& context_;
  const schema::Job& job_;
  const JobName name_;
  std::set<std::string> excused_nodes_;
};

}  // namespace

io::Task<Result<std::string>> job_pending(Session& session, const Object& wanted) {
  const DeclaredJob& declared = job_of(wanted);
  STEPPE_CO_TRY(const std::optional<schema::Job> found, co_await fetch_job(session.context, declared.name));
  if (!found || found->stop()) {
    if (!declared.starts || (!found && wanted.runs_once)) co_return "";
    co_return Error(Code::kInvalid, "it was stopped meanwhile");
  }

  const schema::Job& job = *found;
  if (declared.stored && declared.stored->version() != job.version() && !is_same_but_for_counts(*declared.stored, job))
    co_return Error(Code::kInvalid, "the folder's version was reverted or replaced");
  if (job.has_periodic() || job.has_parameterized_job()) co_return "";

  JobHealth health(session.context, job);
  const Result<std::string> pending = co_await health.pending();
  std::string reason = pending.ok() ? *pending : pending.error().message();

  const auto conditions = co_await job_conditions(session.context, declared.name, Conditions::kAlsoPending);
  const auto cause = std::ranges::find_if(conditions, [&](const schema::Condition& condition) {
    if (condition.kind() == "download-failing") return !reason.empty();
    return std::ranges::contains(kUnhealthyConditions, condition.kind());
  });
  if (cause != conditions.end())
    reason += std::format("{}{} Next: {}", reason.empty() ? "" : ". ", cause->cause(), cause->next_step());
  else if (!reason.empty())
    reason +=
        ". See " + CommandLine("job status").in(job.namespace_()).operand(job.id()).quoted(session.context.program());

  reason = without_secrets(std::move(reason), declared.secrets);
  if (!pending.ok()) co_return Error(pending.error().code(), reason);
  co_return reason;
}

}  // namespace steppe::cli::declared
