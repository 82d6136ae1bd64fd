#include "agent/server/conditions/task_diagnosis.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/schema/alloc.pb.h"
#include "agent/server/conditions/check_diagnosis.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr std::string_view kFailureEvents[] = {"Driver Failure", "Setup Failure", "Failed Validation",
                                               "Failed Artifact Download", "Failed Restoring Task"};

std::string event_detail(const schema::TaskEvent& event, const std::string& key) {
  const auto found = event.details().find(key);
  return found == event.details().end() ? "" : found->second;
}

const std::string& event_text(const schema::TaskEvent& event) {
  return event.display_message().empty() ? event.message() : event.display_message();
}

std::string alloc_argument(const schema::Allocation& alloc) {
  return namespace_flag(alloc.namespace_()) + alloc.id().substr(0, 8);
}

Diagnosis exit_diagnosis(const schema::Allocation& alloc, const std::string& task, const schema::TaskEvent& exit) {
  Diagnosis out{
      .next_step = std::format("read its output with `steppe alloc logs -stderr {} {}`", alloc_argument(alloc), task),
      .alloc_id = alloc.id(),
      .task = task};

  if (event_detail(exit, "oom_killed") == "true") {
    const auto& tasks = alloc.allocated_resources().tasks();
    const auto memory = tasks.contains(task) ? tasks.at(task).memory() : schema::AllocatedMemoryResources();
    out.cause = std::format("task \"{}\" was killed for using more than its {} MiB of memory", task,
                            std::max(memory.memory_mb(), memory.memory_max_mb()));
    out.next_step = "raise `memory` in the task's `resources` block";
  } else if (exit.signal() != 0) {
    out.cause = std::format("task \"{}\" was killed by signal {}", task, exit.signal());
  } else if (exit.exit_code() != 0) {
    out.cause = std::format("task \"{}\" exited with code {}", task, exit.exit_code());
  } else {
    out.cause = std::format("task \"{}\" exited with code 0, but is meant to keep running", task);
    out.next_step = "run the program in the foreground, or give the job `type = \"batch\"`";
  }

  if (const auto item = missing_item(alloc, task)) out.cause += "; " + item->cause;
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

// `missing` is a list such as "nomad.var.block(nomad/jobs/shop@default.global), kv.block(a/b)".
Diagnosis missing_diagnosis(const schema::Allocation& alloc, std::string_view missing) {
  const size_t open = missing.find('('), close = missing.find(')');
  const bool is_call = open < close && close != std::string_view::npos;
  const std::string_view argument = is_call ? missing.substr(open + 1, close - open - 1) : "";
  const std::string_view name = argument.substr(0, argument.find('@'));

  if (missing.starts_with("nomad.var.block(")) {
    return {std::format("the variable {}, which does not exist", name),
            std::format("create it with `steppe var put {}{} KEY=VALUE`", namespace_flag(alloc.namespace_()), name)};
  }
  if (missing.starts_with("kv.block("))
    return {std::format("the key {}, which does not exist", name), "create the key, or read it with `keyOrDefault`"};
  return {std::format("{}, which is missing", missing), "create it, or correct the template"};
}

std::optional<Diagnosis> waiting_diagnosis(const schema::Allocation& alloc, const std::string& task,
                                           const schema::TaskEvent& event) {
  constexpr std::string_view kMissing = "Missing: ", kWaiting = "Waiting";
  if (event.type() != "Template" && event.type() != "Task Setup") return std::nullopt;

  const std::string& text = event_text(event);
  Diagnosis out{.next_step = "provide what it waits for; it then starts by itself"};
  if (text.starts_with(kMissing)) {
    out = missing_diagnosis(alloc, std::string_view(text).substr(kMissing.size()));
    out.cause = std::format("task \"{}\" waits for {}", task, out.cause);
  } else if (text.starts_with(kWaiting)) {
    out.cause = std::format("task \"{}\" waits{}", task, text.substr(kWaiting.size()));
  } else if (event.type() == "Template" || text.ends_with("waiting for it")) {
    out.cause = std::format("task \"{}\" cannot start yet: {}", task, text);
  } else {
    return std::nullopt;
  }

  out.alloc_id = alloc.id();
  return out;
}

// The event reads: check "NAME" is STATUS: OUTPUT.
Diagnosis unhealthy_diagnosis(const schema::Allocation& alloc, const std::string& text) {
  Diagnosis out{text, "correct the job or its check, and run it again", alloc.id()};
  const size_t colon = text.find(": ", text.find("\" is "));
  if (!text.starts_with("check \"") || colon == std::string::npos) return out;

  const std::string output = text.substr(colon + 2);
  const CheckAnswer answer = split_check_output(output.starts_with("HTTP ") ? "http" : "script", output);
  out.cause = text.substr(0, colon) + (answer.result.empty() ? "" : ": " + answer.result);
  out.check_output = answer.body;
  return out;
}

}  // namespace

std::optional<Diagnosis> why_task_failed(const schema::Allocation& alloc, const std::string& task) {
  const schema::TaskState& state = alloc.task_states().at(task);
  const auto quoting = [&](std::string_view verb, const schema::TaskEvent& event) {
    const std::string& text = event_text(event);
    std::string step = std::format("correct the job and run it again; `steppe alloc status {}` lists the task's events",
                                   alloc_argument(alloc));

    // `job run` of an unchanged job would only show this failure again.
    if (text.contains("not allowed on this node")) {
      step = std::format(
          "change the job, or allow it, restart the node's agent and run `steppe job eval -force-reschedule {}{}`",
          namespace_flag(alloc.namespace_()), alloc.job_id());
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
    if (std::ranges::contains(kFailureEvents, event.type())) return quoting("cannot start", event);
    if (event.type() == "Task hook failed" && state.state() != "running") return quoting("cannot start", event);
    if (event.type() != "Terminated") continue;

    if (const schema::TaskEvent* request = request_before(state, at)) {
      if (event_text(*request).starts_with("healthcheck:")) return quoting("was restarted", *request);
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
    return waiting_diagnosis(alloc, task, event);
  }
  return std::nullopt;
}

std::optional<Diagnosis> missing_item(const schema::Allocation& alloc, const std::string& task) {
  for (const schema::TaskEvent& event : alloc.task_states().at(task).events() | std::views::reverse) {
    if (event.type() == "Restart Signaled" || event.type() == "Signaling") break;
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
    if (verdict != events.end()) return unhealthy_diagnosis(alloc, event_text(*verdict));
  }
  return std::nullopt;
}

}  // namespace steppe::conditions
