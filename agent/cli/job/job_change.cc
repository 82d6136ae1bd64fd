#include <format>
#include <utility>

#include "agent/cli/job/commands.h"
#include "agent/cli/core/show.h"
#include "agent/cli/job/job_end.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {

namespace {

std::string job_path(const JobName& name, std::string_view rest = "") { return std::format("/v1/job/{}{}", http::percent_encode(name.id), rest); }

// What the commands that make an evaluation do next; `detached` is said with -detach before its id.
io::Task<int> follow(Context& context, const Flags& flags, std::string eval_id, std::string detached = "Evaluation ID: ") {
  if (eval_id.empty()) co_return 0;
  if (flags.on("detach")) {
    context.ui().line(detached + eval_id);
    co_return 0;
  }
  co_return co_await monitor_eval(context, std::move(eval_id), flags.on("verbose"));
}

// Gives nothing if the user declines.
io::Task<Result<std::optional<JobName>>> job_to_stop(Context& context, const Flags& flags, std::string id) {
  STEPPE_CO_TRY(JobName name, co_await find_job(context, id));
  if (name.id == id || flags.on("yes")) co_return std::optional(std::move(name));

  // The beginning of a name may be all that is left of a job that is gone: the one that it finds may be another's.
  const Result<bool> sure = co_await confirm(context, std::format("Are you sure you want to stop job \"{}\"?", name.id));
  if (!sure.ok()) {
    co_return Error(Code::kInvalid,
                    std::format(R"(No job is named "{}", and "{}" was not stopped: {}. Write its whole name, or -yes.)",
                                id, name.id, sure.error().message()));
  }
  if (*sure) co_return std::optional(std::move(name));

  context.ui().line("Cancelling job stop");
  co_return std::optional<JobName>();
}

io::Task<int> stop_one(Context& context, const Flags& flags, JobName name) {
  http::Query query = in_space(name.space);
  query.add("purge", flags.on("purge") ? "true" : "false");
  query.add("global", flags.on("global") ? "true" : "false");
  query.add("no_shutdown_delay", flags.on("no-shutdown-delay") ? "true" : "false");
  if (flags.given("eval-priority")) query.add("eval_priority", flags.text("eval-priority"));
  Result<http::Response> response = co_await context.request("DELETE", job_path(name), std::move(query));
  if (!response.ok()) co_return fail(context, std::format("deregistering job with id {} err", name.id), response.error());
  schema::JobDeregisterReply reply;
  if (Result<> read = read_answer(response->body, &reply); !read.ok()) co_return fail(context, "reading the answer", read.error());

  const int status = co_await follow(context, flags, reply.eval_id(), "");
  if (status == 0 && !flags.on("detach") && context.program() != "nomad")
    context.ui().line(printable(std::format("Job \"{}\" is {}", name.id, flags.on("purge") ? "purged" : "stopped")));
  co_return status;
}

}  // namespace

io::Task<int> job_stop(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes at least one argument: <job>");

  std::vector<JobName> jobs;
  for (const std::string& id : flags.words()) {
    const Result<std::optional<JobName>> job = co_await job_to_stop(context, flags, id);
    if (!job.ok())
      co_return usage(context, job.error().message() + (flags.words().size() > 1 ? "\nNo job was stopped" : ""));
    if (*job) jobs.push_back(**job);
  }

  int worst = 0;
  for (const JobName& job : jobs) worst = std::max(worst, co_await stop_one(context, flags, job));
  co_return worst;
}

io::Task<int> job_start(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  schema::JobRegisterRequest request;
  Result<> got = co_await context.get_into(job_path(*name), in_space(name->space), request.mutable_job());
  if (!got.ok()) co_return fail(context, "retrieving job", got.error());
  schema::Job& job = *request.mutable_job();
  if (!job.stop()) co_return usage(context, std::format("Job \"{}\" has not been stopped", job.name()));
  // Its source goes with it, where the server still has that; and nobody may have changed the job meanwhile.
  http::Query query = in_space(name->space);
  query.add("version", std::to_string(job.version()));
  schema::JobSubmission submission;
  if ((co_await context.get_into(job_path(*name, "/submission"), std::move(query), &submission)).ok()) *request.mutable_submission() = std::move(submission);
  request.set_enforce_index(true);
  request.set_job_modify_index(job.job_modify_index());
  request.set_keep_images(true);
  job.set_stop(false);
  // What was hidden from us may not replace what the server has.
  job.clear_consul_token();
  job.clear_vault_token();
  job.clear_nomad_token_id();
  schema::JobRegisterReply reply;
  Result<> put = co_await context.put_into("/v1/jobs", in_space(name->space), request, &reply);
  if (!put.ok()) co_return fail(context, std::format("starting job with id {}", name->id), put.error());
  if (reply.eval_id().empty()) context.ui().line("Job start successful");
  if (const std::string next = show_next_launch(job, context.now_ns()); !next.empty()) context.ui().line("Approximate next launch time: " + next);
  co_return co_await follow(context, flags, reply.eval_id(), "Job start successful\nEvaluation ID: ");
}

io::Task<int> job_eval(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  schema::JobEvaluateRequest request;
  request.set_job_id(name->id);
  request.mutable_eval_options()->set_force_reschedule(flags.on("force-reschedule"));
  schema::JobRegisterReply reply;
  Result<> put = co_await context.put_into(job_path(*name, "/evaluate"), in_space(name->space), request, &reply);
  if (!put.ok()) co_return fail(context, "evaluating job", put.error());
  if (flags.on("detach")) {
    context.ui().line(std::format("Created eval ID: \"{}\" ", short_id(reply.eval_id(), flags.on("verbose"))));
    co_return 0;
  }
  co_return co_await follow(context, flags, reply.eval_id());
}

io::Task<int> job_periodic_force(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job id>");
  Result<JobName> name = co_await find_job(context, flags.words()[0], "Periodic is not nil");
  if (!name.ok() && name.error().code() == Code::kNotFound) co_return usage(context, std::format("No periodic job(s) with prefix or ID \"{}\" found", flags.words()[0]));
  if (!name.ok()) co_return usage(context, name.error().message());
  Result<http::Response> response = co_await context.request("PUT", job_path(*name, "/periodic/force"), in_space(name->space));
  if (!response.ok()) co_return fail(context, std::format("forcing periodic job \"{}\"", name->id), response.error());
  schema::JobRegisterReply reply;
  if (Result<> read = read_answer(response->body, &reply); !read.ok()) co_return fail(context, "reading the answer", read.error());
  const int placed = co_await follow(context, flags, reply.eval_id(), "Force periodic successful\nEvaluation ID: ");
  if (placed != 0 || !flags.on("wait")) co_return placed;

  schema::Evaluation launch;
  const Result<> got = co_await context.get_into("/v1/evaluation/" + reply.eval_id(), in_space(name->space), &launch);
  if (!got.ok()) co_return fail(context, "querying evaluation", got.error());
  co_return co_await await_end(context, {launch.job_id(), name->space});
}

namespace {

// A number, or the tag of a version.
io::Task<Result<uint64_t>> version_of(Context& context, JobName name, std::string text) {
  if (const Result<uint64_t> number = parse_uint(text); number.ok()) co_return number;
  schema::JobVersionsReply versions;
  STEPPE_CO_TRY_VOID(co_await context.get_into(job_path(name, "/versions"), in_space(name.space), &versions));
  for (const schema::Job& job : versions.versions()) {
    if (job.has_version_tag() && job.version_tag().name() == text) co_return job.version();
  }
  co_return Error(Code::kNotFound, std::format("version tag {} not found for job {}", text, name.id));
}

}  // namespace

io::Task<int> job_revert(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes two arguments: <job> <version|tag>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  const Result<uint64_t> version = co_await version_of(context, *name, flags.words()[1]);
  if (!version.ok()) co_return fail(context, "retrieving job versions", version.error());
  schema::JobRevertRequest request;
  request.set_job_id(name->id);
  request.set_job_version(*version);
  schema::JobRegisterReply reply;
  Result<> put = co_await context.put_into(job_path(*name, "/revert"), in_space(name->space), request, &reply);
  if (!put.ok()) co_return fail(context, "reverting the job", put.error());
  if (!reply.warnings().empty()) context.ui().warn("Job Warnings:\n" + reply.warnings() + "\n");
  co_return co_await follow(context, flags, reply.eval_id());
}

}  // namespace steppe::cli
