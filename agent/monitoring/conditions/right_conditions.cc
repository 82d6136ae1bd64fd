#include "agent/monitoring/conditions/right_conditions.h"

#include <algorithm>
#include <format>

#include "agent/acl/reads/task_reads.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/monitoring/causes/reported_causes.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/rights/denial_rows.h"
#include "agent/server/rights/grant_limits.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

bool is_in_job_text(const schema::Job& job, const acl::Denial& denial) {
  const auto group = std::ranges::find(job.task_groups(), denial.task.group, &schema::TaskGroup::name);
  if (group == job.task_groups().end()) return false;

  const auto task = std::ranges::find(group->tasks(), denial.task.task, &schema::Task::name);
  return task != group->tasks().end() && rights::reads_of(job, *group, *task).contains(denial.right);
}

Advice how_to_allow(const schema::Job& job, const rights::TaskRules& rules, const acl::Denial& denial) {
  if (denial.right.kind == endpoint::Right::Kind::kCapability && denial.right.name == "management")
    return "no policy allows that; if the task should do it, give it a management token in a variable";

  const steps::Named name{job.namespace_(), job.id()};
  if (rules.standing(denial.right) != rights::Standing::kMissing)
    return "if it should, write a policy and attach it with " + steps::attach_policy(name);

  // A task chooses what it asks for, so there is no ready command that would give it what belongs to others.
  if (rights::is_wide(denial.right, job.namespace_())) {
    if (rights::is_single_key(denial.right) && is_in_job_text(job, denial))
      return "an administrator allows it with " + steps::grant_job(name);
    return "that reaches beyond the job's namespace; if its owner agrees, write a policy and attach it with " +
           steps::attach_policy(name);
  }

  const Advice command = steps::apply_policy(rules.policy_for({&denial.right, 1}));
  if (!is_in_job_text(job, denial)) return "if it should, allow it with " + command;
  return "allow all that the job's text reads in its namespace with " + steps::grant_job(name) +
         ", or only this with " + command;
}

bool examine_call(const state::Snapshot& snapshot, const rights::ServiceCall& call, rights::Acls acls, Findings& out) {
  const rights::Standing standing = rights::standing_of(snapshot, call, acls);
  const bool denied = standing == rights::Standing::kDenied;
  if (!denied && standing != rights::Standing::kMissing) return false;

  const std::string both = shell_word(call.source) + " " + shell_word(call.destination);
  const Diagnosis diagnosis{
      std::format("{}: {}", rights::describe(call), denied ? "an intention denies it" : "no intention allows it"),
      "if it should, allow it with " + steps::allow_call(call.source, call.destination) +
          (denied ? "; otherwise remove the upstream from the job" : "")};
  out.add(kCallDenied, both, diagnosis).condition.set_count(1);
  return true;
}

std::string driver_of_task(const state::Snapshot& snapshot, const schema::Condition& condition) {
  const Result<AllocId> id = AllocId::parse(condition.alloc_id());
  const auto alloc = id.ok() ? snapshot.alloc(*id) : std::nullopt;
  if (!alloc) return "";

  const schema::Job job = alloc->job().decode();
  for (const schema::TaskGroup& group : job.task_groups()) {
    const auto task = std::ranges::find(group.tasks(), condition.task(), &schema::Task::name);
    if (group.name() == alloc->task_group() && task != group.tasks().end()) return task->driver();
  }
  return "";
}

}  // namespace

void examine_denials(const state::Snapshot& snapshot, const state::JobView& job, WallTime now, Findings& out) {
  const schema::JobDenials open = rights::open_denials(snapshot, std::string(job.ns()), std::string(job.id()), now);
  if (open.denials().empty()) return;

  const schema::Job spec = job.decode();
  const std::vector<schema::ACLPolicy> policies = rights::policies_of_job(snapshot, job.ns(), job.id());
  for (const schema::TaskDenial& row : open.denials()) {
    const acl::Denial denial = rights::from_row(row);
    const bool filtered =
        denial.right.kind == endpoint::Right::Kind::kPrefix && denial.right.access <= endpoint::VariableAccess::kRead;
    const std::string cause =
        std::format("task \"{}\" has no policy to {}{}", denial.task.task, rights::describe(denial.right),
                    filtered ? ", so its list of them is incomplete" : "");

    out.before(now, {row.time() + rights::kDenialLife.count()});
    out.add(kAccessDenied, denial.task.group + "/" + cause,
            {cause, how_to_allow(spec, rights::TaskRules(policies, denial.task), denial), row.alloc_id()});
  }
}

void examine_upstreams(const state::Snapshot& snapshot, const schema::Job& job, rights::Acls acls, Findings& out) {
  for (const rights::ServiceCall& call : rights::upstreams_of(job)) examine_call(snapshot, call, acls, out);
}

bool examine_refused_calls(const state::Snapshot& snapshot, const schema::TaskState& task, rights::Acls acls,
                           WallTime now, Findings& out) {
  bool any = false;
  for (const schema::TaskEvent& event : task.events()) {
    const schema::TaskCause cause = cause_of(event);
    if (cause.kind != schema::TaskCause::Kind::kCallRefused) continue;

    // The owner knows of what an intention denies by name.
    const rights::ServiceCall call{lower(cause.reason), lower(cause.subject)};
    if (rights::standing_of(snapshot, call, acls) != rights::Standing::kMissing) continue;
    if (out.before(now, {event.time() + rights::kDenialLife.count()})) any = examine_call(snapshot, call, acls, out);
  }
  return any;
}

bool examine_withheld_variables(const schema::Allocation& alloc, const std::string& task, Findings& out) {
  const auto& events = alloc.task_states().at(task).events();
  for (auto event = events.rbegin(); event != events.rend() && event->type() != "Restarting"; ++event) {
    const schema::TaskCause cause = cause_of(*event);
    if (cause.kind != schema::TaskCause::Kind::kVariableWithheld) continue;

    out.add(kVariableWithheld, std::format("{}/{}", alloc.task_group(), task),
            {std::format("task \"{}\" uses {} of the agent's environment, which node {} does not pass to tasks", task,
                         cause.subject, alloc.node_name()),
             "set it in the job. Or add it to the node's client option `env.allowlist`, and restart the agent and then "
             "the task",
             alloc.id()});
    return true;
  }
  return false;
}

// The kernel refuses the file, so only the task can tell of it.
void explain_refused_file(const state::Snapshot& snapshot, rights::Acls acls, schema::Condition& condition) {
  const std::string& output = condition.task_output();
  if (!lower(output).contains("permission denied")) return;

  const std::string driver = driver_of_task(snapshot, condition);
  if (driver == "raw_exec" && output.contains(condition.alloc_id())) {
    Advice("only the task's `user` may enter its directory; the node's `client.alloc_dir_users` admits others")
        .append_to(condition);
  } else if ((driver == "exec" || driver == "java") && acls == rights::Acls::kOn &&
             (output.contains("/etc/") || output.contains("/usr/"))) {
    Advice(
        "a task reads only the host's public files, unless the node's plugin \"exec\" has `allow_protected_files = "
        "true`")
        .append_to(condition);
  }
}

}  // namespace steppe::conditions
