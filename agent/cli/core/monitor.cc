#include <algorithm>
#include <format>
#include <map>
#include <set>
#include <utility>

#include "agent/cli/core/command.h"
#include "agent/cli/core/conditions.h"
#include "agent/cli/core/downloads.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/stragglers.h"
#include "agent/cli/core/superseded_eval.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/schedule/pause.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/task_cause.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {

namespace {

std::string group_progress(const schema::DeploymentState& group) {
  std::string out = std::format("{} of {} placed, {} healthy", group.placed_allocs(), group.desired_total(),
                                group.healthy_allocs());
  if (group.unhealthy_allocs() > 0) out += std::format(", {} unhealthy", group.unhealthy_allocs());
  if (group.desired_canaries() > 0) out += group.promoted() ? ", canaries promoted" : ", canaries not promoted";
  return out;
}

// Compose's commands tell only what goes wrong or takes long, and then list the services themselves.
bool is_of_compose(const Context& context) { return context.command().starts_with("compose "); }

// What was told already, so that a look tells the news only.
class Teller {
 public:
  Teller(Context& context, bool verbose) : context_(context), verbose_(verbose) {}

  bool is_brief() const { return !verbose_ && is_of_compose(context_); }

  void head(std::string_view text) {
    if (!is_brief()) context_.ui().line(context_.ui().bold(std::format("==> {}: {}", stamp(), text)));
  }
  void tell(std::string_view text) {
    context_.ui().line(is_brief() ? std::string(text) : std::format("    {}: {}", stamp(), text));
  }

  // A look at an evaluation and its allocations, in the order in which Nomad's commands tell them.
  void eval(const schema::Evaluation& eval, const schema::EvalAllocationsReply& allocs) {
    if (is_brief()) return;
    if (node_.empty() && !eval.node_id().empty()) tell(std::format("Evaluation triggered by node \"{}\"", short_id(eval.node_id(), verbose_)));
    node_ = eval.node_id();
    if (job_.empty() && !eval.job_id().empty()) tell(std::format("Evaluation triggered by job \"{}\"", eval.job_id()));
    job_ = eval.job_id();
    if (deployment_.empty() && !eval.deployment_id().empty()) tell(std::format("Evaluation within deployment: \"{}\"", short_id(eval.deployment_id(), verbose_)));
    deployment_ = eval.deployment_id();
    for (const schema::AllocListStub& stub : allocs.allocations()) alloc(stub, eval.create_index());
    if (eval.status() != "pending" && status_ != eval.status()) tell(std::format("Evaluation status changed: \"{}\" -> \"{}\"", status_, eval.status()));
    status_ = eval.status();
  }

  // One line for each change of a deployment that has not ended.
  void progress(const schema::Deployment& deployment, const schema::EvalAllocationsReply& allocs) {
    if (is_brief()) return name_slow_groups(deployment);
    if (description_ != deployment.status_description()) tell(printable(deployment.status_description()));
    description_ = deployment.status_description();

    for (const auto& [name, group] : sorted(deployment.task_groups())) {
      const std::string text = group_progress(group);
      if (groups_[name] != text) tell(std::format("Group \"{}\": {}", printable(name), text));
      groups_[name] = text;
    }

    if (!verbose_) return;
    for (const schema::AllocListStub& stub : allocs.allocations()) {
      if (std::exchange(allocs_[stub.id()], stub.client_status()) == stub.client_status()) continue;
      tell(std::format("Allocation \"{}\" on {}: {}", stub.id(), printable(stub.node_name()), stub.client_status()));
    }
  }

  void downloads(const schema::EvalAllocationsReply& allocs) {
    if (is_brief() && !is_slow()) return;
    for (const std::string& line : downloads_.lines(allocs.allocations(), context_.loop().now())) tell(line);
  }

  // Why a task does not run yet, once for each reason. A "Driver" event reports that an image pull begins.
  void troubles(const schema::AllocListStub& stub) {
    static constexpr std::string_view kTroubles[] = {"Driver", "Driver Failure", "Setup Failure", "Failed Validation", "Failed Artifact Download", "Task hook failed"};
    for (const auto& [task, state] : sorted(stub.task_states())) {
      for (const schema::TaskEvent& event : state.events()) {
        const bool failed = event.type() == "Terminated" && (event.exit_code() != 0 || event.signal() != 0);
        if (!failed && !std::ranges::contains(kTroubles, event.type())) continue;
        if (schema::TaskCause::read_from(event.details()).kind == schema::TaskCause::Kind::kPortSilent) continue;  // problems() has it
        if (schema::TaskDownload::read_from(event.details())) continue;  // downloads() has it
        if (is_brief() && is_routine(event)) continue;

        const std::string text = std::format("task \"{}\": {}: {}", task, event.type(), event.display_message());
        if (!troubles_.insert(stub.id() + text).second) continue;
        tell(is_brief() ? std::format("{}: {}: {}", task, event.type(), event.display_message())
                        : std::format("Allocation \"{}\" {}", short_id(stub.id(), verbose_), text));
      }
    }
  }

  // What the allocations of earlier versions say of the update that they prepare. True: one of them holds it up.
  io::Task<bool> preparations(JobName job, uint64_t version) {
    schema::JobAllocationsReply allocs;
    // The deployment is followed without this, too.
    (void)co_await context_.get_into("/v1/job/" + http::percent_encode(job.id) + "/allocations", in_space(job.space), &allocs, "Allocations");
    bool waits = false;
    for (const Straggler& one : stragglers(allocs, version)) {
      if (one.reason.empty()) continue;
      waits = waits || one.holds_up;
      if (troubles_.insert(one.alloc_id + one.reason).second) tell(std::format("Allocation \"{}\" on {}: {}", short_id(one.alloc_id, verbose_), one.node, one.reason));
    }
    co_return waits;
  }

  // Each cause once, and again when there is output to quote.
  io::Task<void> problems(JobName job, Conditions which) {
    const std::vector<schema::Condition> found = co_await job_conditions(context_, std::move(job), which);
    for (const schema::Condition& one : found) {
      if (!troubles_.insert(one.cause() + (one.task_output().empty() ? "" : "+")).second) continue;
      tell(std::format("{}: {}", one.severity() == "info" ? "Note" : "Problem", show_condition(one, "      ")));
      // Neither two copies of the data, as after a failover, nor an old task's secret holds a release up.
      const bool is_no_obstacle = one.kind() == "data-split" || one.kind() == "secret-outdated";
      has_problem_ = has_problem_ || (one.severity() != "info" && !is_no_obstacle);
    }
  }

  // For a Compose project: once after the first problem, and when the deployment has failed.
  io::Task<void> way_back(const schema::Deployment& deployment) {
    const bool is_due = deployment.status() == "failed" || (has_problem_ && !told_patience_);
    if (!is_due || !is_of_compose(context_)) co_return;

    schema::JobVersionsReply reply;  // the newest first
    const std::string path = "/v1/job/" + http::percent_encode(deployment.job_id()) + "/versions";
    (void)co_await context_.get_into(path, in_space(deployment.namespace_()), &reply);
    const auto stable = std::ranges::find_if(reply.versions(), [&](const schema::Job& job) {
      return job.stable() && !job.stop() && job.version() < deployment.job_version();
    });
    if (stable == reply.versions().end()) co_return;

    CommandLine revert("job revert");
    revert.in(deployment.namespace_()).operand(deployment.job_id()).operand(std::to_string(stable->version()));
    tell("To go back to the last version that was healthy, on today's data: " + revert.text(context_.program()));
  }

  // Once, after the first problem: how long the command may go on waiting.
  void patience(const schema::Deployment& deployment) {
    if (!has_problem_ || std::exchange(told_patience_, true)) return;

    int64_t longest = 0;
    for (const auto& [name, group] : deployment.task_groups()) longest = std::max<int64_t>(longest, group.progress_deadline());
    const std::string limit = longest == 0 ? "until the deployment ends" : std::format("for up to {} without progress", format_duration(Duration(longest)));
    tell(std::format("Waiting {}. Ctrl-C is safe: it ends only this command, and the servers keep trying", limit));
  }

  void end_advice() { told_patience_ = true; }

 private:
  std::string stamp() const { return date(context_.now_ns()); }

  bool is_slow() const { return context_.loop().now() - begun_ > std::chrono::seconds(20); }

  // A pull is news only if it takes long. An allocation that was updated in place also has the events of its past.
  bool is_routine(const schema::TaskEvent& event) const {
    const Duration age(context_.now_ns() - event.time());
    if (event.type() == "Driver") return !is_slow() || age > std::chrono::seconds(10);
    return age > context_.loop().now() - begun_ + std::chrono::seconds(2);
  }

  void name_slow_groups(const schema::Deployment& deployment) {
    std::vector<std::string> names;
    for (const auto& [name, group] : sorted(deployment.task_groups())) {
      if (group.healthy_allocs() < group.desired_total()) names.push_back(printable(name));
    }
    if (is_slow() && !names.empty() && !std::exchange(told_slow_, true)) tell("Waiting for " + join(names, ", "));
  }

  void alloc(const schema::AllocListStub& stub, uint64_t eval_index) {
    const auto [known, fresh] = allocs_.emplace(stub.id(), stub.client_status());
    if (fresh) {
      const bool earlier = stub.create_index() < eval_index;
      if (earlier || stub.desired_status() == "run")
        tell(std::format("Allocation \"{}\" {}: node \"{}\", group \"{}\"", short_id(stub.id(), verbose_), earlier ? "modified" : "created", short_id(stub.node_id(), verbose_), stub.task_group()));
    } else if (known->second != stub.client_status()) {
      tell(std::format("Allocation \"{}\" status changed: \"{}\" -> \"{}\"{}", short_id(stub.id(), verbose_), known->second, stub.client_status(),
                       stub.client_description().empty() ? "" : std::format(" ({})", stub.client_description())));
      known->second = stub.client_status();
    }
  }

  Context& context_;
  const bool verbose_;
  const MonoTime begun_ = context_.loop().now();
  std::string node_, job_, deployment_;
  std::string status_ = "pending";  // as each evaluation begins
  std::map<std::string, std::string> allocs_;
  std::string description_;
  std::map<std::string, std::string> groups_;
  std::set<std::string> troubles_;
  DownloadNews downloads_;
  bool has_problem_ = false, told_patience_ = false, told_slow_ = false;
};

void tell_failures(Context& context, const schema::Evaluation& eval, Teller& teller, bool verbose) {
  const bool failed = eval.failed_tg_allocs().size() > 0;
  teller.head(std::format("Evaluation \"{}\" finished with status \"{}\"{}", short_id(eval.id(), verbose), eval.status(), failed ? " but failed to place all allocations:" : ""));
  if (!failed) return;
  for (const auto& [group, metric] : sorted(eval.failed_tg_allocs())) {
    teller.tell(failed_group(group, metric));
    context.ui().line(show_metric(metric, false, "      "));
  }
  if (!eval.blocked_eval().empty() && !teller.is_brief()) teller.tell(std::format("Evaluation \"{}\" waiting for additional capacity to place remainder", short_id(eval.blocked_eval(), verbose)));
}

// Whether each group that was not placed lacked room alone, which allocations leave as they end. What no node may run waits
// for another node: nobody is kept waiting for that.
bool room_may_come(const schema::Evaluation& eval) {
  return std::ranges::all_of(eval.failed_tg_allocs(), [](const auto& failed) { return failed.second.nodes_exhausted() > 0; });
}

// Whether a group has waited for its first allocation as long as it may for progress. The servers count that time from the
// first allocation: without one the deployment would never end.
bool found_no_room(const schema::Deployment& deployment, Duration waited) {
  return deployment.status() == "running" && std::ranges::any_of(deployment.task_groups(), [&](const auto& entry) {
    const schema::DeploymentState& group = entry.second;
    return group.desired_total() > 0 && group.placed_allocs() == 0 && group.progress_deadline() > 0 && waited >= Duration(group.progress_deadline());
  });
}

bool reverts(const schema::Deployment& deployment) {
  return std::ranges::any_of(deployment.task_groups(), [](const auto& group) { return group.second.auto_revert(); });
}

// Whether a task has failed for a reason that no other attempt or node can cure.
bool has_job_fault(const schema::AllocListStub& stub) {
  const auto is_job_fault = [](const schema::TaskEvent& event) {
    return schema::TaskCause::read_from(event.details()).kind == schema::TaskCause::Kind::kJobFault;
  };
  return std::ranges::any_of(stub.task_states(), [&](const auto& entry) {
    return entry.second.failed() && std::ranges::any_of(entry.second.events(), is_job_fault);
  });
}

// A revert is worth waiting for, and scripts that call `nomad` expect the deployment's own end.
bool is_hopeless(const Context& context, const schema::Deployment& deployment, const schema::EvalAllocationsReply& allocs) {
  if (context.command() != "job run" || context.program() == "nomad" || reverts(deployment)) return false;

  return std::ranges::any_of(allocs.allocations(), [&](const schema::AllocListStub& stub) {
    const auto group = deployment.task_groups().find(stub.task_group());
    return has_job_fault(stub) && group != deployment.task_groups().end() && group->second.healthy_allocs() == 0;
  });
}

// The verdicts that are missing may be hours away.
bool waits_only_for_pauses(const schema::EvalAllocationsReply& allocs) {
  bool waits = false;
  for (const schema::AllocListStub& stub : allocs.allocations()) {
    if (stub.deployment_status().healthy()) continue;
    if (!model::has_paused_task(stub)) return false;
    waits = true;
  }
  return waits;
}

// After one that failed and has its job go back: the deployment of that, where there is something to go back to.
io::Task<std::string> rollback_of(Context& context, const schema::Deployment& failed) {
  const JobName job{failed.job_id(), failed.namespace_()};
  const std::string id = failed.id();
  const MonoTime limit = context.loop().now() + std::chrono::seconds(1);
  while (true) {
    const Result<std::optional<schema::Deployment>> latest = co_await latest_deployment(context, job);
    if (latest.ok() && *latest && (*latest)->id() != id) co_return (*latest)->id();
    if (context.loop().now() >= limit) co_return "";
    co_await context.await_news(std::max<Duration>(limit - context.loop().now(), std::chrono::milliseconds(1)));
  }
}

io::Task<int> follow_deployment(Context& context, Teller& teller, std::string id, bool verbose);

// The servers may revert a Compose project without `auto_revert`.
io::Task<void> follow_failure(Context& context, Teller& teller, const schema::Deployment& failed, bool verbose) {
  if (!reverts(failed) && !is_of_compose(context)) co_return;
  const std::string next = co_await rollback_of(context, failed);
  if (next.empty()) co_return co_await teller.way_back(failed);

  if (!teller.is_brief()) {
    co_await watch_deployment(context, next, verbose);
    co_return;
  }

  teller.end_advice();
  const int status = co_await follow_deployment(context, teller, next, verbose);
  if (status == 0) teller.tell("The project has gone back, and is healthy again");
}

io::Task<int> follow_deployment(Context& context, Teller& teller, std::string id, bool verbose) {
  static constexpr const char* kWait = "2s";  // what happens to a task is no change of its deployment
  MonoTime begun = context.loop().now();
  uint64_t index = 0;
  while (true) {
    http::Query query;
    if (index > 0) {
      query.add("index", std::to_string(index));
      query.add("wait", kWait);
    }
    schema::Deployment deployment;
    Result<> got = co_await context.get_into("/v1/deployment/" + id, std::move(query), &deployment);
    if (!got.ok()) co_return fail(context, "fetching deployment", got.error());
    index = deployment.modify_index();
    const std::string& status = deployment.status();
    const bool over = status != "running" && status != "paused" && status != "pending" && status != "initializing";
    const JobName job{deployment.job_id(), deployment.namespace_()};
    if (!over && deployment.job_version() > 0) {
      const bool prepares = co_await teller.preparations(job, deployment.job_version());
      if (prepares) begun = context.loop().now();
    }
    const bool stuck = found_no_room(deployment, context.loop().now() - begun);
    schema::EvalAllocationsReply allocs;
    if (verbose || (!over && !stuck)) {
      got = co_await context.get_into("/v1/deployment/allocations/" + id, {}, &allocs, "Allocations");
      if (!got.ok()) co_return fail(context, "fetching allocations", got.error());
    }
    if ((over || stuck) && teller.is_brief()) {
      if (over && status != "successful")
        teller.tell(std::format("Version {}: {}", deployment.job_version(), printable(deployment.status_description())));
    } else if (over || stuck) {
      Ui& ui = context.ui();
      ui.line(std::format("    \n{}\n{}", date(context.now_ns()), show_deployment(deployment, verbose, true)));
      if (verbose)
        ui.line("\n" + ui.bold("Allocations") + "\n" + show_allocs(allocs.allocations(), context.now_ns(), true));
    } else {
      teller.progress(deployment, allocs);
    }
    co_await teller.problems(job, status == "failed" || stuck ? Conditions::kAlsoPending : Conditions::kActive);
    if (over) {
      if (status == "failed") co_await follow_failure(context, teller, deployment, verbose);
      co_return status == "successful" ? 0 : 1;
    }
    if (stuck) {
      teller.tell("No room was found within the progress deadline; the job stays registered and waits on");
      co_return 2;
    }
    for (const schema::AllocListStub& stub : allocs.allocations()) teller.troubles(stub);
    teller.downloads(allocs);
    if (is_hopeless(context, deployment, allocs)) {
      co_await teller.problems(job, Conditions::kAlsoPending);
      teller.tell("A task cannot start as it is written. The job stays registered: correct it and run it again");
      co_return 1;
    }
    if (waits_only_for_pauses(allocs)) {
      teller.tell("The tasks are paused. The deployment goes on by itself, and judges a new task when it runs");
      co_return 0;
    }
    co_await teller.way_back(deployment);
    teller.patience(deployment);
  }
}

}  // namespace

io::Task<int> watch_deployment(Context& context, std::string id, bool verbose) {
  Teller teller(context, verbose);
  co_return co_await follow_deployment(context, teller, std::move(id), verbose);
}

io::Task<int> monitor_deployment(Context& context, std::string id, bool verbose) {
  Teller(context, verbose).head(std::format("Monitoring deployment \"{}\"", short_id(id, verbose)));
  co_return co_await watch_deployment(context, std::move(id), verbose);
}

io::Task<int> monitor_eval(Context& context, std::string eval_id, bool verbose) {
  bool stops_job = false;
  while (!eval_id.empty()) {
    Teller teller(context, verbose);
    teller.head(std::format("Monitoring evaluation \"{}\"", short_id(eval_id, verbose)));
    schema::Evaluation eval;
    // An evaluation is over in milliseconds, mostly; told is what a look each second sees, in the same order each time.
    MonoTime next_news = context.loop().now();
    for (bool over = false; !over;) {
      http::Query query;
      const bool is_first = eval.modify_index() == 0;
      if (!is_first) {
        query.add("index", std::to_string(eval.modify_index()));
        query.add("wait", "1s");
      }
      eval.Clear();
      Result<> got = co_await context.get_into("/v1/evaluation/" + eval_id, std::move(query), &eval);
      if (!got.ok()) co_return fail(context, "reading evaluation", got.error());
      over = eval.status() == "complete" || eval.status() == "failed" || eval.status() == "canceled";
      if (!over && context.loop().now() < next_news) continue;

      schema::EvalAllocationsReply allocs;
      if (over || !is_first) got = co_await context.get_into("/v1/evaluation/" + eval_id + "/allocations", {}, &allocs, "Allocations");
      if (!got.ok()) co_return fail(context, "reading allocations", got.error());
      teller.eval(eval, allocs);
      next_news = context.loop().now() + std::chrono::seconds(1);
    }
    tell_failures(context, eval, teller, verbose);
    stops_job = stops_job || eval.triggered_by() == "job-deregister";

    Result<std::string> instead = co_await superseding_eval(context, eval);
    if (!instead.ok()) co_return fail(context, "reading evaluations", instead.error());
    if (!instead->empty() && context.command() != "eval status") {
      if (!teller.is_brief()) teller.tell("Another evaluation of the job does its work");
      eval_id = *instead;
      continue;
    }

    const bool complete = eval.status() == "complete";
    const bool deploys = !eval.deployment_id().empty() && !stops_job;
    if (complete && deploys && room_may_come(eval)) co_return co_await monitor_deployment(context, eval.deployment_id(), verbose);
    if (!eval.failed_tg_allocs().empty()) {
      const JobName job{eval.job_id(), eval.namespace_()};
      co_await teller.problems(job, Conditions::kAlsoPending);
      co_return 2;
    }
    if (!complete) co_return 1;
    eval_id = eval.next_eval();
    if (!eval_id.empty() && eval.wait() > 0) co_return 0;
  }
  co_return 0;
}

}  // namespace steppe::cli
