#include <algorithm>
#include <cctype>
#include <format>

#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/api_data.h"
#include "agent/cli/core/command.h"
#include "agent/cli/ingress/commands.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/job/job_end.h"
#include "agent/cli/job/job_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/job/job_grant.h"
#include "agent/cli/job/job_ties.h"
#include "agent/jobspec/parse.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/model/canonicalize.h"
#include "agent/model/validate.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

constexpr const char* kOnePath = "This command takes one argument: <path>";

void warn_of(Context& context, std::string_view title, std::string_view text) {
  if (text.empty()) return;
  context.ui().warn(std::format("{}\n\n{}\n", title, trim(text)));
}

void tell_warnings(Ui& ui, const std::string& warnings) {
  if (!warnings.empty()) ui.line(ui.yellow("Job Warnings:\n" + warnings) + "\n");
}

// The job as a file in the API's JSON. What servers fill in is null there: nobody set it.
int print_job_file(Context& context, const schema::Job& job) {
  static constexpr std::string_view kOfServers[] = {"ParentID", "DispatchIdempotencyToken", "ConsulNamespace", "VaultNamespace", "NomadTokenID", "Status", "StatusDescription",
                                                    "Stable", "Version", "SubmitTime", "CreateIndex", "ModifyIndex", "JobModifyIndex"};
  schema::WriteOptions whole;
  whole.redact = false;
  const Result<gotemplate::Value> data = read_api_data(schema::write_json(job, whole), "Job", DataUse::kJson);
  if (!data.ok()) return fail(context, "converting job", data.error());
  gotemplate::Record shown = *data->record();
  for (auto& [name, value] : shown.fields) {
    if (!value.truth() && std::ranges::contains(kOfServers, name)) value = {};
    if (name != "Periodic" || value.record() == nullptr || !job.periodic().specs().empty()) continue;
    // Servers show an empty list here.
    gotemplate::Record periodic = *value.record();
    for (auto& [key, item] : periodic.fields) {
      if (key == "Specs") item = {};
    }
    value = std::move(periodic);
  }
  context.ui().line(data_json(gotemplate::Record{.type = "", .fields = {{"Job", std::move(shown)}}}));
  return 0;
}

// By the agent, or where none answers by the rules that need no cluster: files are checked where there is none, too.
io::Task<Result<schema::JobValidateReply>> judge_job(Context& context, schema::JobValidateRequest request) {
  const std::string body = schema::write_json(request, {.redact = false});
  const Result<http::Response> answer = co_await context.exchange("PUT", "/v1/validate/job", in_space(request.job().namespace_()), body);
  schema::JobValidateReply reply;
  if (answer.ok()) {
    if (answer->status != 200) co_return refusal(*answer);
    STEPPE_CO_TRY_VOID(read_answer(answer->body, &reply));
    co_return reply;
  }
  context.ui().line(context.ui().yellow("Driver configuration not validated since connection to Nomad agent couldn't be established.") + "\n");
  model::canonicalize(request.mutable_job());
  const model::Verdict verdict = model::validate(request.job());
  reply.set_error(verdict.error_text());
  reply.set_warnings(verdict.warning_text());
  co_return reply;
}

io::Task<int> follow_run(Context& context, const Flags& flags, const schema::Job& job, std::string eval_id) {
  int status = 0;
  if (flags.on("detach")) context.ui().line("Job registration successful\nEvaluation ID: " + eval_id);
  else status = co_await monitor_eval(context, eval_id, flags.on("verbose"));
  co_await note_homes(context, job);

  if (flags.on("wait") && status == 0) status = co_await await_end(context, {job.id(), job.namespace_()});
  co_await note_unused_checks(context, job);
  co_return status;
}

// A job that is refused for its harms must not have changed the rights of the one that runs. Another fault of the job
// is left to its submission.
io::Task<Result<>> agree_before_granting(Context& context, const schema::Job& job) {
  schema::JobPlanRequest request;
  *request.mutable_job() = job;
  schema::JobPlanReply plan;
  const std::string path = std::format("/v1/job/{}/plan", http::percent_encode(job.id()));
  (void)co_await context.put_into(path, in_space(job.namespace_()), request, &plan);
  co_return co_await agree_to(context, {plan.harms().begin(), plan.harms().end()});
}

}  // namespace

io::Task<int> job_run(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOnePath);
  schema::JobRegisterRequest request;
  Result<JobFile> file = read_job_file(context, flags, flags.words()[0], request.mutable_job());
  if (!file.ok()) co_return fail(context, "getting job struct", file.error());
  warn_of(context, "Job file warnings:", file->warnings);
  const auto artifacts = read_local_artifacts(context.environment(), flags, flags.words()[0], *request.mutable_job());
  if (!artifacts.ok()) co_return fail(context, "reading an artifact", artifacts.error());
  if (flags.on("output")) co_return print_job_file(context, request.job());
  if (flags.on("wait") && flags.on("detach")) co_return misused(context, "-wait and -detach exclude each other");
  if (const Result<> ends = check_job_ends(request.job()); flags.on("wait") && !ends.ok()) co_return usage(context, ends.error().message());
  if (request.job().stop()) {
    // As `job inspect` prints one that was stopped.
    context.ui().warn("The file says \"Stop\": true: left out, because `job run` is to run it");
    request.mutable_job()->set_stop(false);
  }
  fill_submission(*file, flags, context.environment(), request.mutable_submission());
  if (flags.given("check-index")) {
    Result<uint64_t> index = flags.unsigned_number("check-index", 0);
    if (!index.ok()) co_return fail(context, "parsing check-index value", index.error());
    request.set_enforce_index(true);
    request.set_job_modify_index(*index);
  }
  Result<int64_t> priority = flags.number("eval-priority", 0);
  if (!priority.ok()) co_return fail(context, "parsing eval-priority value", priority.error());
  request.set_eval_priority(*priority);
  request.set_preserve_counts(flags.on("preserve-counts"));
  request.set_preserve_resources(flags.on("preserve-resources"));
  const Result<> uploaded = co_await upload_artifacts(context, request.job(), *artifacts);
  if (!uploaded.ok()) co_return fail(context, "uploading an artifact", uploaded.error());
  if (flags.on("grant") || flags.on("wide")) {
    const Result<> agreed = co_await agree_before_granting(context, request.job());
    if (!agreed.ok()) co_return fail(context, "submitting job", agreed.error());
    const Result<> granted = co_await grant_for_run(context, flags, request);
    if (!granted.ok()) co_return fail(context, "granting rights", granted.error());
  }
  schema::JobRegisterReply reply;
  Result<> put = co_await context.put_into("/v1/jobs", in_space(request.job().namespace_()), request, &reply);
  if (context.options().region.empty()) context.go_to_region(request.job().region());  // where the servers sent it
  static constexpr std::string_view kConflict = "Enforcing job modify index ";
  if (const size_t at = put.ok() ? std::string::npos : put.error().message().find(kConflict); at != std::string::npos) {
    std::string why = put.error().message().substr(at);
    if (why.ends_with(')')) why.pop_back();  // of the answer that it stood in
    usage(context, trim(why));
    co_return usage(context, "Job not updated");
  }
  if (!put.ok()) co_return fail(context, "submitting job", put.error());
  tell_warnings(context.ui(), reply.warnings());
  tell_moved_images(context, reply);
  if (reply.unchanged()) context.ui().line("Nothing has changed, so the job has no new version");
  if (reply.eval_id().empty()) {
    context.ui().line("Job registration successful");
    schema::Job job;  // as the servers completed it
    const std::string path = "/v1/job/" + http::percent_encode(request.job().id());
    const bool known = request.job().has_periodic() && (co_await context.get_into(path, in_space(request.job().namespace_()), &job)).ok();
    if (const std::string next = known ? show_next_launch(job, context.now_ns()) : ""; !next.empty()) context.ui().line("Approximate next launch time: " + next);
    co_return 0;
  }
  const int status = co_await follow_run(context, flags, request.job(), reply.eval_id());
  if (status != 0 || flags.on("detach")) co_return status;
  const bool is_served = co_await tell_addresses(context, request.job(), reply.job_modify_index());
  co_return is_served ? 0 : 1;
}

io::Task<int> job_validate(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOnePath);
  schema::JobValidateRequest request;
  Result<JobFile> file = read_job_file(context, flags, flags.words()[0], request.mutable_job());
  if (!file.ok()) co_return fail(context, "getting job struct", file.error());
  warn_of(context, "Job file warnings:", file->warnings);
  // A job file may be checked before its program is built.
  const auto artifacts = read_local_artifacts(context.environment(), flags, flags.words()[0], *request.mutable_job());
  if (!artifacts.ok() && artifacts.error().code() != Code::kNotFound) co_return fail(context, "reading an artifact", artifacts.error());
  if (!artifacts.ok()) warn_of(context, "Job file warnings:", artifacts.error().message());
  const Result<schema::JobValidateReply> judged = co_await judge_job(context, std::move(request));
  if (!judged.ok()) co_return fail(context, "validating job", judged.error());
  const schema::JobValidateReply& reply = *judged;
  if (!reply.error().empty() || reply.validation_errors_size() > 0) {
    context.ui().error(context.ui().bold("Job validation errors:"));
    if (!reply.error().empty()) co_return usage(context, reply.error());
    for (const std::string& error : reply.validation_errors()) usage(context, "* " + error);
    co_return 1;
  }
  tell_warnings(context.ui(), reply.warnings());
  context.ui().line(context.ui().bold(context.ui().green("Job validation successful")));
  co_return 0;
}

namespace {

// The flags that a job's meaning depends on, as a shell reads them.
std::string variable_flags(const Flags& flags) {
  std::string out;
  for (const std::string_view name : {"var", "var-file", "namespace", "region", "hcl2-strict"}) {
    for (const std::string& value : flags.list(name)) out += std::format(" -{}={}", name, shell_quoted(value));
  }
  return out + (flags.on("json") ? " -json" : "") + (flags.on("grant") ? " -grant" : "") +
         (flags.on("wide") ? " -wide" : "") + (flags.on("upload-outside") ? " -upload-outside" : "");
}

std::string dry_run(const schema::JobPlanReply& reply, bool system, int64_t now_ns, const Ui& ui) {
  std::string out;
  if (reply.failed_tg_allocs().empty()) {
    out = ui.green("- All tasks successfully allocated.");
  } else {
    out = ui.yellow(system ? "- WARNING: Failed to place allocations on all nodes." : "- WARNING: Failed to place all allocations.");
    std::string_view between = "\n";
    for (const auto& [group, metric] : sorted(reply.failed_tg_allocs())) {
      out += std::format("{}  {}\n{}", between, ui.yellow(failed_group(group, metric)), ui.yellow(show_metric(metric, false, "    ")));
      between = "\n\n";
    }
  }
  const int64_t next = reply.next_periodic_launch();
  if (next == 0) return out;
  const std::string left = format_duration(std::chrono::seconds(next / 1'000'000'000 - now_ns / 1'000'000'000));
  return out + "\n" + ui.green(std::format("- If submitted now, next periodic launch would be at {} ({} from now).", date(next), left));
}

void show_plan(Context& context, const schema::JobPlanReply& reply, const schema::Job& job, const std::string& arguments, const Flags& flags) {
  Ui& ui = context.ui();
  if (!flags.given("diff") || flags.on("diff")) ui.line(show_diff(reply.diff(), flags.on("verbose"), ui) + "\n");
  ui.line(ui.bold("Scheduler dry-run:"));
  ui.line(dry_run(reply, job.type() == "system", context.now_ns(), ui) + "\n");
  tell_warnings(ui, reply.warnings());
  if (!reply.harms().empty()) ui.line(ui.red(describe_harms({reply.harms().begin(), reply.harms().end()})) + "\n");
  const schema::PlanAnnotations& plan = reply.annotations();
  if (!plan.preempted_allocs().empty()) {
    std::vector<Row> rows{{"Alloc ID", "Job ID", "Task Group"}};
    for (const schema::AllocListStub& alloc : plan.preempted_allocs()) rows.push_back({alloc.id(), alloc.job_id(), alloc.task_group()});
    ui.line(ui.yellow("Preemptions:") + "\n\n" + table(rows));
  }
  ui.line(std::format("{}\nTo submit the job with version verification run:\n\n{} job run -check-index {}{}\n", ui.bold(std::format("Job Modify Index: {}", reply.job_modify_index())), context.program(), reply.job_modify_index(), arguments));
  ui.line("When running the job with the check-index flag, the job will only be run if the\njob modify index given matches the server-side version. If the index has\nchanged, another user has modified the job and the plan's results are\npotentially invalid.");
}

// 0: nothing would change; 1: allocations would be created, replaced or stopped.
int plan_exit(const schema::JobPlanReply& reply) {
  if (reply.diff().type() == "None") return 0;
  if (!reply.failed_tg_allocs().empty()) return 1;
  for (const auto& [group, updates] : reply.annotations().desired_tg_updates()) {
    if (updates.place() + updates.stop() + updates.migrate() + updates.destructive_update() + updates.canary() > 0) return 1;
  }
  return 0;
}

}  // namespace

io::Task<int> job_plan(Context& context, const Flags& flags) {
  static constexpr int kPlanError = 255;
  if (flags.words().size() != 1) {
    misused(context, kOnePath);
    co_return kPlanError;
  }
  schema::JobPlanRequest request;
  Result<JobFile> file = read_job_file(context, flags, flags.words()[0], request.mutable_job());
  if (!file.ok()) {
    fail(context, "getting job struct", file.error());
    co_return kPlanError;
  }
  warn_of(context, "Job file warnings:", file->warnings);
  if (const auto artifacts = read_local_artifacts(context.environment(), flags, flags.words()[0], *request.mutable_job()); !artifacts.ok()) {
    fail(context, "reading an artifact", artifacts.error());
    co_return kPlanError;
  }
  request.set_diff(true);  // which says whether there are changes, shown or not
  const std::string path = std::format("/v1/job/{}/plan", http::percent_encode(request.job().id()));
  schema::WriteOptions whole;
  whole.redact = false;  // the server needs what the user wrote
  const Result<http::Response> answer = co_await context.request("PUT", path, in_space(request.job().namespace_()), schema::write_json(request, whole));
  schema::JobPlanReply reply;
  const Result<> read = answer.ok() ? read_answer(answer->body, &reply) : Result<>(answer.error());
  if (!read.ok()) {
    fail(context, "during plan", read.error());
    co_return kPlanError;
  }
  if (flags.on("json-output")) co_return print_data(context, answer->body, "JobPlanResponse") == 0 ? plan_exit(reply) : kPlanError;
  if (flags.on("grant") || flags.on("wide")) {
    const Result<> shown = co_await show_grants(context, flags, request.job());
    if (!shown.ok()) {
      fail(context, "during plan", shown.error());
      co_return kPlanError;
    }
  }
  show_plan(context, reply, request.job(), variable_flags(flags) + " " + shell_quoted(flags.words()[0]), flags);
  co_return plan_exit(reply);
}

}  // namespace steppe::cli
