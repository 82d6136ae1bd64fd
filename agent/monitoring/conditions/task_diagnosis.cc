#include "agent/monitoring/conditions/task_diagnosis.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/model/group_data.h"
#include "agent/monitoring/causes/reported_causes.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/alloc.pb.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

using EventCause = schema::TaskCause::Kind;

constexpr std::string_view kFailureEvents[] = {"Driver Failure", "Setup Failure", "Failed Validation",
                                               "Failed Artifact Download"};

std::string event_detail(const schema::TaskEvent& event, const std::string& key) {
  const auto found = event.details().find(key);
  return found == event.details().end() ? "" : found->second;
}

Diagnosis exit_diagnosis(const schema::Allocation& alloc, const std::string& task, const schema::TaskEvent& exit) {
  Diagnosis out{.next_step = "read its output in " + steps::task_errors({alloc.namespace_(), alloc.id()}, task),
                .alloc_id = alloc.id(),
                .task = task};

  if (event_detail(exit, "oom_killed") == "true") {
    const auto& tasks = alloc.allocated_resources().tasks();
    const auto memory = tasks.contains(task) ? tasks.at(task).memory() : schema::AllocatedMemoryResources();
    out.cause = std::format("task \"{}\" was killed for using more than its {} MiB of memory", task,
                            std::max(memory.memory_mb(), memory.memory_max_mb()));
    out.next_step = "raise `memory` in the task's `resources` block";
  } else if (event_detail(exit, "lease_ended") == "true") {
    out.cause = std::format("task \"{}\" was killed because no server renewed its lease in time", task);
    out.next_step = "check the node's agent and link, and the servers with " + steps::server_health() +
                    ", or lengthen the lease by `steppe_failover` in the job's `meta`";
  } else if (exit.signal() != 0) {
    out.cause = std::format("task \"{}\" was killed by signal {}", task, exit.signal());
  } else if (exit.exit_code() != 0) {
    out.cause = std::format("task \"{}\" exited with code {}", task, exit.exit_code());
  } else {
    out.cause = std::format("task \"{}\" exited with code 0, but is meant to keep running", task);
    out.next_step = "run the program in the foreground, or give the job `type = \"batch\"`";
  }

  if (const auto item = missing_item(alloc, task)) out.cause += "; " + item->cause;

  std::set<std::string> warnings;
  for (const schema::TaskEvent& event : alloc.task_states().at(task).events()) {
    if (cause_of(event).kind == EventCause::kDriverWarning && warnings.insert(event_text(event)).second)
      out.cause += "; " + event_text(event);
  }
  return out;
}

// The event that asked for the exit at `position`; null if the task ended by itself.
const schema::TaskEvent* request_before(const schema::TaskState& state, int position) {
  for (int at = position - 1; at >= 0 && state.events(at).type() != "Started"; --at) {
    const schema::TaskEvent& event = state.events(at);
    if (event.type() == "Restart Signaled" || event.type() == "Killing") return &event;
  }
  return nullptr;
}

std::optional<Diagnosis> waiting_diagnosis(const schema::Allocation& alloc, const std::string& task,
                                           const schema::TaskEvent& event) {
  const schema::TaskCause cause = cause_of(event);
  const auto diagnosis = [&](const std::string& what, Advice step) {
    return Diagnosis{std::format("task \"{}\" {}", task, what), std::move(step), alloc.id()};
  };

  switch (cause.kind) {
    case EventCause::kVariableMissing:
      return diagnosis(std::format("waits for the variable {}, which does not exist", cause.subject),
                       "create it with " + steps::put_variable({cause.space, cause.subject}));
    case EventCause::kKeyMissing:
      return diagnosis(std::format("waits for the key {}, which does not exist", cause.subject),
                       "create the key, or read it with `keyOrDefault`");
    case EventCause::kDependencyMissing:
      return diagnosis(std::format("waits for {}, which is missing", cause.subject),
                       cause.subject.starts_with("kv.") ? "create the keys, or allow the task to read them"
                                                        : "create it, or correct the template");
    case EventCause::kDenied:
      return diagnosis(std::format("waits for the right to read {}", cause.subject),
                       "allow it as the job's `access-denied` condition says; it then starts by itself");
    case EventCause::kWaiting:
      return diagnosis(
          (cause.subject.empty() ? "cannot start yet" : "waits for " + cause.subject) + ": " + cause.reason,
          "provide what it waits for; it then starts by itself");
    default: return std::nullopt;
  }
}

Diagnosis unhealthy_diagnosis(const schema::Allocation& alloc, const schema::TaskEvent& verdict) {
  Diagnosis out{event_text(verdict), "correct the job or its check, and run it again", alloc.id()};
  const schema::TaskCause cause = cause_of(verdict);
  if (cause.kind != EventCause::kCheckFails) return out;

  out.cause = cause.reason;
  out.check_output = check_body(event_text(verdict), cause.reason.size());
  return out;
}

}  // namespace

std::optional<Diagnosis> why_task_failed(const schema::Allocation& alloc, const std::string& task) {
  const schema::TaskState& state = alloc.task_states().at(task);
  const auto quoting = [&](std::string_view verb, const schema::TaskEvent& event) {
    const std::string& text = event_text(event);
    Advice step = "correct the job and run it again; " + steps::alloc_status({alloc.namespace_(), alloc.id()}) +
                  " lists the task's events";

    if (const schema::TaskCause cause = cause_of(event); cause.kind == EventCause::kDigestGone) {
      return Diagnosis{
          std::format("task \"{}\" {}: the pinned digest of {} is gone from its registry, and the cluster has no copy",
                      task, verb, cause.subject),
          "run what the tag names now with " + steps::redeploy_job({alloc.namespace_(), alloc.job_id()}), alloc.id()};
    }

    // `job run` of an unchanged job would only show this failure again.
    if (cause_of(event).kind == EventCause::kNodeForbids) {
      step = "change the job, or allow it, restart the node's agent and run " +
             steps::reschedule_job({alloc.namespace_(), alloc.job_id()});
    } else if (event.type() == "Driver Failure" || event.type() == "Failed Artifact Download") {
      step += ". If the cause is elsewhere, as with a registry that cannot be reached, correct that and run " +
              steps::reschedule_job({alloc.namespace_(), alloc.job_id()});
    }
    return Diagnosis{std::format("task \"{}\" {}: {}", task, verb, text), step, alloc.id()};
  };

  // A task that was killed for a reason also has an exit, which says less.
  for (const schema::TaskEvent& event : state.events() | std::views::reverse) {
    if (state.failed() && event.fails_task() && event.type() != "Not Restarting")
      return quoting(state.started_at() == 0 ? "cannot start" : "has failed", event);
  }

  for (int at = state.events_size() - 1; at >= 0; --at) {
    const schema::TaskEvent& event = state.events(at);
    // Older agents give a reboot the second name.
    if (event.type() == "Node Rebooted" || event.type() == "Failed Restoring Task") return std::nullopt;
    if (event.type() == "Paused" || event.type() == "Resumed") return std::nullopt;
    if (std::ranges::contains(kFailureEvents, event.type())) return quoting("cannot start", event);
    if (event.type() == "Task hook failed" && state.state() != "running") return quoting("cannot start", event);
    if (event.type() != "Terminated") continue;

    if (const schema::TaskEvent* request = request_before(state, at)) {
      if (cause_of(*request).kind == EventCause::kCheckRestart) return quoting("was restarted", *request);
      return std::nullopt;
    }

    const std::string_view then = at + 1 < state.events_size() ? std::string_view(state.events(at + 1).type()) : "";
    if (then != "Restarting" && then != "Not Restarting" && !state.failed()) return std::nullopt;
    return exit_diagnosis(alloc, task, event);
  }
  return std::nullopt;
}

std::optional<Diagnosis> why_task_waits(const schema::Allocation& alloc, const std::string& task) {
  // A deployment's verdict and the stop that follows it do not end the wait.
  for (const schema::TaskEvent& event : alloc.task_states().at(task).events() | std::views::reverse) {
    if (event.type() == "Alloc Unhealthy" || event.type() == "Killing" || event.type() == "Killed") continue;
    if (event.details().contains(model::kHeldBackFor)) break;  // This is ordinary, and `task-held-back` if it lasts.
    return waiting_diagnosis(alloc, task, event);
  }
  return std::nullopt;
}

std::optional<Diagnosis> missing_item(const schema::Allocation& alloc, const std::string& task) {
  for (const schema::TaskEvent& event : alloc.task_states().at(task).events() | std::views::reverse) {
    if (event.type() == "Restart Signaled" || event.type() == "Signaling") break;
    if (cause_of(event).kind == EventCause::kOtherProvider)
      return Diagnosis{event_text(event), "use the function `service`, or give the service `provider = \"nomad\"`",
                       alloc.id()};
    if (event.type() == "Missing Item")
      return Diagnosis{event_text(event), "add the item to the variable, or correct its name in the template",
                       alloc.id()};
  }
  return std::nullopt;
}

std::optional<Diagnosis> why_unhealthy(const schema::Allocation& alloc) {
  std::set<std::string> tasks;
  for (const auto& [task, state] : alloc.task_states()) tasks.insert(task);

  for (const std::string& task : tasks) {
    if (auto failure = why_task_failed(alloc, task)) return failure;
    if (alloc.task_states().at(task).started_at() != 0) continue;
    if (auto wait = why_task_waits(alloc, task)) return wait;
  }

  for (const std::string& task : tasks) {
    const auto& events = alloc.task_states().at(task).events();
    const auto verdict = std::ranges::find(events, "Alloc Unhealthy", &schema::TaskEvent::type);
    if (verdict != events.end()) return unhealthy_diagnosis(alloc, *verdict);
  }
  return std::nullopt;
}

}  // namespace steppe::conditions
