#include <format>
#include <set>
#include <map>
#include <utility>

#include "agent/cli/core/conditions.h"
#include "agent/cli/core/name_columns.h"
#include "agent/cli/core/stragglers.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/job/job_devices.h"
#include "agent/cli/job/job_ties.h"
#include "agent/cli/job/job_end.h"
#include "agent/cli/core/show.h"
#include "agent/model/schedule/pause.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

std::string status_of(const schema::Job& job) {
  if (job.stop()) return job.status() + " (stopped)";
  return job.status();
}

// A periodic job that is parameterized too launches nothing itself: those that are dispatched from it do.
bool launches(const schema::Job& job) { return job.has_periodic() && (!job.has_parameterized_job() || job.dispatched()); }

struct JobStatus {
  schema::JobSummary summary;
  schema::JobAllocationsReply allocs;
  schema::JobEvaluationsReply evals;
  std::optional<schema::Deployment> deployment;  // the last one
};

struct StatusPart {
  const char *key, *path;
};
constexpr StatusPart kStatusParts[] = {{"Summary", "/summary"}, {"Allocations", "/allocations"}, {"LatestDeployment", "/deployment"}, {"Evaluations", "/evaluations"}};

Context::Read read_of(const StatusPart& part, const Flags& flags, const JobName& name) {
  Context::Read read{std::format("/v1/job/{}{}", http::percent_encode(name.id), part.path), in_space(name.space)};
  if (part.path == std::string_view("/allocations")) read.query.add("all", flags.on("all-allocs") ? "true" : "false");
  return read;
}

io::Task<Context::ReadAhead> read_statuses_ahead(Context& context, const Flags& flags, const std::vector<JobName>& names) {
  std::vector<Context::Read> reads;
  for (const JobName& name : names) {
    for (const StatusPart& part : kStatusParts) reads.push_back(read_of(part, flags, name));
  }
  return context.read_ahead(std::move(reads));
}

io::Task<Result<JobStatus>> read_status(Context& context, const Flags& flags, JobName name) {
  const std::string path = "/v1/job/" + http::percent_encode(name.id);
  const Context::ReadAhead ahead = co_await read_statuses_ahead(context, flags, {name});
  JobStatus status;
  STEPPE_CO_TRY_VOID(co_await context.get_into(path + "/summary", in_space(name.space), &status.summary));
  http::Query all = in_space(name.space);
  all.add("all", flags.on("all-allocs") ? "true" : "false");
  STEPPE_CO_TRY_VOID(co_await context.get_into(path + "/allocations", std::move(all), &status.allocs, "Allocations"));
  STEPPE_CO_TRY_VOID(co_await context.get_into(path + "/evaluations", in_space(name.space), &status.evals, "Evaluations"));
  STEPPE_CO_TRY(status.deployment, co_await latest_deployment(context, std::move(name)));
  co_return status;
}

// The API counts a migration that has completed as running.
schema::JobSummary shown_summary(const JobStatus& status) {
  schema::JobSummary summary = status.summary;
  for (const schema::AllocListStub& alloc : status.allocs.allocations()) {
    const auto group = summary.mutable_summary()->find(alloc.task_group());
    if (!model::rests_completed(alloc) || group == summary.mutable_summary()->end() || group->second.running() == 0) continue;
    group->second.set_running(group->second.running() - 1);
    group->second.set_complete(group->second.complete() + 1);
  }
  return summary;
}

// As Nomad prints them: an array, of one job too.
io::Task<int> print_statuses(Context& context, const Flags& flags, std::vector<JobName> names) {
  const Context::ReadAhead ahead = co_await read_statuses_ahead(context, flags, names);
  std::string text;
  json::Writer writer(&text);
  writer.begin_array();
  for (const JobName& name : names) {
    writer.begin_object();
    for (const StatusPart& part : kStatusParts) {
      const Context::Read read = read_of(part, flags, name);
      const Result<std::string> answer = co_await context.get(read.path, read.query);
      if (!answer.ok()) co_return fail(context, std::format("querying job \"{}\"", name.id), answer.error());
      writer.key(part.key);
      writer.raw(*answer);
    }
    writer.end_object();
  }
  writer.end_array();
  co_return print_data(context, text, "[JobJson");
}

io::Task<int> list_jobs(Context& context, const Flags& flags) {
  schema::JobListReply reply;
  Result<> got = co_await context.get_into("/v1/jobs", {}, &reply, "Jobs");
  if (!got.ok()) co_return fail(context, "querying jobs", got.error());
  if (flags.on("json")) {
    std::vector<JobName> names;
    for (const schema::JobListStub& job : reply.jobs()) names.push_back({job.id(), job.namespace_()});
    co_return co_await print_statuses(context, flags, std::move(names));
  }
  if (reply.jobs().empty()) {
    context.ui().line("No running jobs");
    co_return 0;
  }
  context.ui().line(show_jobs(reply.jobs(), context.options().space == "*"));
  co_return 0;
}

void show_basics(Context& context, const schema::Job& job) {
  std::vector<Row> rows{{"ID", job.id()},
                        {"Name", job.name()},
                        {"Submit Date", date(job.submit_time())},
                        {"Type", job.type()},
                        {"Priority", std::to_string(job.priority())},
                        {"Datacenters", join({job.datacenters().begin(), job.datacenters().end()}, ",")},
                        {"Namespace", job.namespace_()},
                        {"Node Pool", job.node_pool()},
                        {"Status", status_of(job)},
                        {"Periodic", show_flag(job.has_periodic())},
                        {"Parameterized", show_flag(job.has_parameterized_job() && !job.dispatched())}};
  if (!job.dispatch_idempotency_token().empty()) rows.push_back({"Idempotency Token", job.dispatch_idempotency_token()});
  if (launches(job) && job.stop()) rows.push_back({"Next Periodic Launch", "none (job stopped)"});
  if (const std::string next = show_next_launch(job, context.now_ns()); launches(job) && !next.empty()) rows.push_back({"Next Periodic Launch", next});
  context.ui().line(key_values(rows));
}

void show_failures(Context& context, const schema::JobEvaluationsReply& evals) {
  const schema::Evaluation* blocked = nullptr;
  const schema::Evaluation* latest = nullptr;
  const schema::Evaluation* newest = nullptr;
  for (const schema::Evaluation& eval : evals.evaluations()) {
    if (newest == nullptr || eval.create_index() > newest->create_index()) newest = &eval;
    if (eval.status() == "blocked" && (!blocked || eval.create_index() > blocked->create_index())) blocked = &eval;
    if (!eval.failed_tg_allocs().empty() && (!latest || eval.create_index() > latest->create_index())) latest = &eval;
  }
  // A system job that no node may run has nothing that waits.
  if (latest == nullptr || (blocked == nullptr && latest != newest)) return;
  context.ui().line("\n" + context.ui().bold("Placement Failure"));
  bool first = true;
  for (const auto& [group, metric] : sorted(latest->failed_tg_allocs())) {
    context.ui().line(std::format("{}Task Group \"{}\":", std::exchange(first, false) ? "" : "\n", group));
    context.ui().line(show_metric(metric, false, "  "));
  }
}

// Failed allocations whose policy has them wait before they are placed anew: one line a group.
void show_next_attempts(Context& context, const JobStatus& status, bool verbose) {
  std::map<std::string, const schema::AllocListStub*> newest;
  for (const schema::AllocListStub& alloc : status.allocs.allocations()) {
    const schema::AllocListStub*& one = newest[alloc.task_group()];
    if (one == nullptr || alloc.modify_time() > one->modify_time()) one = &alloc;
  }
  std::vector<Row> rows{{"Task Group", "Eval ID", "Eval Time"}};
  for (const auto& [group, alloc] : newest) {
    for (const schema::Evaluation& eval : status.evals.evaluations()) {
      const std::string left = eval.id() == alloc->followup_eval_id() ? time_left(eval.wait_until(), context.now_ns()) : "";
      if (!left.empty()) rows.push_back({group, short_id(eval.id(), verbose), left});
    }
  }
  if (rows.size() > 1) context.ui().line("\n" + context.ui().bold("Future Rescheduling Attempts") + "\n" + table(rows));
}

void show_actions(Context& context, const schema::Job& job) {
  std::vector<Row> rows{{"Action Name", "Task Group", "Task"}};
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::Action& action : task.actions()) rows.push_back({action.name(), group.name(), task.name()});
    }
  }
  if (rows.size() > 1) context.ui().line("\n" + context.ui().bold("Actions") + "\n" + table(rows));
}

// Periodic and parameterized jobs show their children in place of allocations.
io::Task<int> show_children(Context& context, const schema::Job& job, const schema::JobSummary& summary) {
  if (!launches(job)) {
    const schema::ParameterizedJobConfig& takes = job.parameterized_job();
    const auto names = [](const auto& list) { return join({list.begin(), list.end()}, ", "); };
    context.ui().line("\n" + context.ui().bold("Parameterized Job") + "\n" +
                      key_values({{"Payload", takes.payload()}, {"Required Metadata", names(takes.meta_required())}, {"Optional Metadata", names(takes.meta_optional())}}));
  }
  context.ui().line(std::format("\n{}\n{}", context.ui().bold(launches(job) ? "Children Job Summary" : "Parameterized Job Summary"),
                                table({{"Pending", "Running", "Dead"},
                                       {std::to_string(summary.children().pending()), std::to_string(summary.children().running()), std::to_string(summary.children().dead())}})));
  http::Query query = in_space(job.namespace_());
  query.add("prefix", job.id() + (launches(job) ? "/periodic-" : "/dispatch-"));
  schema::JobListReply children;
  Result<> got = co_await context.get_into("/v1/jobs", std::move(query), &children, "Jobs");
  if (!got.ok()) co_return fail(context, "querying the job's launches", got.error());
  std::vector<Row> rows{{"ID", "Status"}};
  for (const schema::JobListStub& child : children.jobs()) {
    if (child.parent_id() == job.id()) rows.push_back({child.id(), child.status()});
  }
  if (rows.size() == 1) {
    context.ui().line(launches(job) ? "\nNo instances of periodic job found" : "\nNo dispatched instances of parameterized job found");
    co_return 0;
  }
  context.ui().line(std::format("\n{}\n{}", context.ui().bold(launches(job) ? "Previously Launched Jobs" : "Dispatched Jobs"), table(rows)));
  co_return 0;
}

// Nomad knows no targets, so there each node's is the newest version.
io::Task<void> show_progress(Context& context, const schema::Job& job, const JobStatus& status) {
  schema::JobDevices devices;
  if (job.type() == "system" || job.type() == "service") {
    Result<schema::JobDevices> fetched = co_await fetch_devices(context, {job.id(), job.namespace_()});
    if (fetched.ok()) devices = *std::move(fetched);
  }
  if (devices.judged_alone()) show_fleet(context, devices);

  std::set<std::string> elsewhere;
  for (const schema::JobDevice& device : devices.devices()) {
    if (device.target() != job.version()) elsewhere.insert(device.node_name());
  }
  std::vector<Straggler> behind = stragglers(status.allocs, job.version());
  std::erase_if(behind, [&](const Straggler& one) { return elsewhere.contains(one.node); });
  if (!behind.empty()) context.ui().line("\n" + context.ui().bold("Nodes Behind") + "\n" + show_stragglers(behind, job.version()));
}

io::Task<int> show_job(Context& context, const Flags& flags, JobName name) {
  schema::Job job;
  Result<> got = co_await context.get_into("/v1/job/" + http::percent_encode(name.id), in_space(name.space), &job);
  if (!got.ok()) co_return fail(context, "querying job", got.error());
  const bool verbose = flags.on("verbose");
  show_basics(context, job);
  if (flags.on("short")) co_return 0;
  print_problems(context, co_await job_conditions(context, name, Conditions::kActive));

  const Result<JobStatus> status = co_await read_status(context, flags, std::move(name));
  if (!status.ok()) co_return fail(context, "querying job status", status.error());
  if (job.has_periodic() || (job.has_parameterized_job() && !job.dispatched())) {
    co_return co_await show_children(context, job, status->summary);
  }
  context.ui().line("\n" + context.ui().bold("Summary") + "\n" + show_summary(shown_summary(*status)));
  if (flags.on("evals") || verbose) {
    std::vector<Row> rows{{"ID", "Priority", "Triggered By", "Status", "Placement Failures"}};
    for (const schema::Evaluation& eval : status->evals.evaluations()) {
      rows.push_back({short_id(eval.id(), verbose), std::to_string(eval.priority()), eval.triggered_by(), eval.status(), eval.status() == "blocked" ? "N/A - In Progress" : show_flag(!eval.failed_tg_allocs().empty())});
    }
    context.ui().line("\n" + context.ui().bold("Evaluations") + "\n" + table(rows));
  }
  show_failures(context, status->evals);
  show_next_attempts(context, *status, verbose);
  if (status->deployment) context.ui().line("\n" + context.ui().bold("Latest Deployment") + "\n" + show_deployment(*status->deployment, verbose));
  if (!job.stop()) co_await show_progress(context, job, *status);
  show_actions(context, job);
  co_await show_homes(context, job);
  show_waits(context, status->allocs);
  context.ui().line("\n" + context.ui().bold("Allocations") + "\n" +
                    show_named_allocs(context, status->allocs.allocations(), verbose, &job));
  co_return 0;
}

}  // namespace

io::Task<int> job_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (flags.on("json")) co_return co_await print_api(context, "querying jobs", "/v1/jobs", {}, "[*JobListStub");
  co_return co_await list_jobs(context, flags);
}

io::Task<int> job_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes either no arguments or one: <job>");
  if (flags.words().empty()) co_return co_await list_jobs(context, flags);
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  if (flags.on("json")) co_return co_await print_statuses(context, flags, std::vector{*name});
  co_return co_await show_job(context, flags, *name);
}

io::Task<int> job_allocs(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  http::Query query = in_space(name->space);
  query.add("all", flags.on("all") ? "true" : "false");
  const std::string path = std::format("/v1/job/{}/allocations", http::percent_encode(name->id));
  if (flags.on("json")) co_return co_await print_api(context, "retrieving allocations", path, std::move(query), "[*AllocationListStub");
  schema::JobAllocationsReply allocs;
  Result<> got = co_await context.get_into(path, std::move(query), &allocs, "Allocations");
  if (!got.ok()) co_return fail(context, "retrieving allocations", got.error());
  context.ui().line(show_named_allocs(context, allocs.allocations(), flags.on("verbose"), nullptr));
  co_return 0;
}

io::Task<int> job_deployments(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  const std::string path = std::format("/v1/job/{}/deployment", http::percent_encode(name->id));
  if (flags.on("latest") && flags.on("json")) co_return co_await print_api(context, "retrieving deployments", path, in_space(name->space), "*Deployment");
  if (flags.on("latest")) {
    const Result<std::optional<schema::Deployment>> latest = co_await latest_deployment(context, *name);
    if (!latest.ok()) co_return fail(context, "retrieving deployments", latest.error());
    context.ui().line(*latest ? show_deployment(**latest, flags.on("verbose"), true) : "No deployment found");
    co_return 0;
  }
  http::Query query = in_space(name->space);
  query.add("all", flags.on("all") ? "true" : "false");
  if (flags.on("json")) co_return co_await print_api(context, "retrieving deployments", path + "s", std::move(query), "[*Deployment");
  schema::DeploymentListReply reply;
  Result<> got = co_await context.get_into(path + "s", std::move(query), &reply, "Deployments");
  if (!got.ok()) co_return fail(context, "retrieving deployments", got.error());
  if (reply.deployments().empty()) {
    context.ui().line("No deployments found");
    co_return 0;
  }
  std::vector<Row> rows{{"ID", "Job ID", "Job Version", "Status", "Description"}};
  for (const schema::Deployment& deployment : reply.deployments()) {
    rows.push_back({short_id(deployment.id(), flags.on("verbose")), deployment.job_id(), std::to_string(deployment.job_version()), deployment.status(), deployment.status_description()});
  }
  context.ui().line(table(rows));
  co_return 0;
}

}  // namespace steppe::cli
