#include <algorithm>
#include <format>
#include <utility>

#include "agent/cli/core/api_data.h"
#include "agent/cli/core/show.h"
#include "agent/cli/job/commands.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

std::string path_of(const JobName& name, std::string_view rest = "") {
  return std::format("/v1/job/{}{}", http::percent_encode(name.id), rest);
}

// As comments, so that source and variables together are still a job file.
void show_variables(Context& context, const schema::JobSubmission& submission) {
  for (const auto& [name, value] : sorted(submission.variable_flags()))
    context.ui().line(std::format("# -var {}={}", name, printable(value)));
  for (const std::string_view line : split(submission.variables(), '\n')) {
    if (!trim(line).empty()) context.ui().line(std::format("# -var-file {}", line));
  }
}

io::Task<int> show_source(Context& context, const Flags& flags, JobName name) {
  schema::Job job;
  Result<> got = co_await context.get_into(path_of(name), in_space(name.space), &job);
  if (!got.ok()) co_return fail(context, "inspecting job", got.error());
  http::Query query = in_space(name.space);
  query.add("version", flags.text("version", std::to_string(job.version())));
  schema::JobSubmission submission;
  got = co_await context.get_into(path_of(name, "/submission"), std::move(query), &submission);
  if (!got.ok()) co_return fail(context, "retrieving the job's source", got.error());
  if (flags.on("with-vars")) show_variables(context, submission);
  context.ui().document(submission.source());
  co_return 0;
}

// One of a job's versions that are kept.
Result<gotemplate::Value> pick_version(const gotemplate::Value& answer, const std::string& id, uint64_t version) {
  const gotemplate::Value* versions = answer.record() == nullptr ? nullptr : answer.record()->find("Versions");
  for (const gotemplate::Value& job :
       versions == nullptr || versions->list() == nullptr ? gotemplate::List() : *versions->list()) {
    const gotemplate::Value* number = job.record() == nullptr ? nullptr : job.record()->find("Version");
    if (number != nullptr && number->integer() != nullptr && static_cast<uint64_t>(*number->integer()) == version)
      return job;
  }
  return Error(Code::kNotFound, std::format("job \"{}\" with version {} couldn't be found", id, version));
}

io::Task<Result<gotemplate::Value>> read_job(Context& context, const Flags& flags, JobName name) {
  const bool one = !flags.given("version");
  STEPPE_CO_TRY(const uint64_t version, flags.unsigned_number("version", 0));
  STEPPE_CO_TRY(const std::string body,
                co_await context.get(path_of(name, one ? "" : "/versions"), in_space(name.space)));
  STEPPE_CO_TRY(gotemplate::Value data, read_api_data(body, one ? "Job" : "JobVersions", data_use(context)));
  if (one) co_return data;
  co_return pick_version(data, name.id, version);
}

}  // namespace

io::Task<int> job_inspect(Context& context, const Flags& flags) {
  if (flags.words().empty() && flags.on("json"))
    co_return co_await print_api(context, "querying jobs", "/v1/jobs", {}, "[*JobListStub");
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  if (flags.on("hcl")) co_return co_await show_source(context, flags, *name);
  const Result<gotemplate::Value> job = co_await read_job(context, flags, *name);
  if (!job.ok()) co_return fail(context, "inspecting job", job.error());
  if (flags.on("json")) co_return print_value(context, *job);
  // As a job file in JSON.
  co_return print_value(context, gotemplate::Record{.type = "", .fields = {{"Job", *job}}});
}

namespace {

void show_version(Context& context, const Flags& flags, const schema::Job& job, const schema::JobDiff* diff) {
  std::vector<Row> rows{{"Version", std::to_string(job.version())},
                        {"Stable", show_flag(job.stable())},
                        {"Submit Date", date(job.submit_time())}};
  if (job.has_version_tag()) rows.push_back({"Tag Name", job.version_tag().name()});
  if (!job.version_tag().description().empty()) rows.push_back({"Tag Description", job.version_tag().description()});
  // What follows as a block stands in the same column as the others.
  const bool with_diff = diff != nullptr && diff->type() != "None";
  size_t width = 0;
  for (const Row& row : rows) width = std::max(width, row[0].size());
  const auto block = [&](std::string_view title, std::string_view text) {
    return std::format("\n{:<{}} = {}", title, width, text);
  };
  std::string text = key_values(rows);
  if (with_diff) text += block("Diff", "\n" + show_diff(*diff, false, context.ui()));
  if (flags.on("full")) {
    const Result<gotemplate::Value> data = read_api_data(schema::write_json(job), "Job", DataUse::kJson);
    if (data.ok()) text += block("Full", "JSON Job:\n" + data_json(*data));
  }
  context.ui().line(text);
}

// What is wrong with the flags; empty: nothing.
std::string_view misuse_of(const Flags& flags) {
  const bool versions = flags.given("diff-version"), tags = flags.given("diff-tag");
  if (flags.on("json") && (flags.on("p") || flags.on("full"))) return "-json and -t are exclusive with -p and -full";
  if ((versions || tags) && !flags.on("p")) return "-diff-tag and -diff-version can only be used with -p";
  if (versions && tags) return "-diff-tag and -diff-version are mutually exclusive";
  return "";
}

}  // namespace

io::Task<int> job_history(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  if (const std::string_view wrong = misuse_of(flags); !wrong.empty()) co_return usage(context, wrong);
  const Result<uint64_t> only = flags.unsigned_number("version", 0);
  if (!only.ok()) co_return usage(context, only.error().message());
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  http::Query query = in_space(name->space);
  if (flags.on("p")) query.add("diffs", "true");
  for (const auto& [flag, parameter] : {std::pair{"diff-version", "diff_version"}, {"diff-tag", "diff_tag"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  const Result<std::string> body = co_await context.get(path_of(*name, "/versions"), std::move(query));
  if (!body.ok()) co_return fail(context, "retrieving job versions", body.error());
  if (flags.on("json")) {
    const Result<gotemplate::Value> data = read_api_data(*body, "JobVersions", data_use(context));
    if (!data.ok()) co_return fail(context, "retrieving job versions", data.error());
    if (!flags.given("version")) co_return print_value(context, *data->record()->find("Versions"));
    const Result<gotemplate::Value> job = pick_version(*data, name->id, *only);
    if (!job.ok()) co_return fail(context, "retrieving job versions", job.error());
    co_return print_value(context, *job);
  }
  schema::JobVersionsReply reply;
  if (const Result<> read = read_answer(*body, &reply); !read.ok())
    co_return fail(context, "retrieving job versions", read.error());
  bool shown = false;
  for (int i = 0; i < reply.versions_size(); ++i) {
    if (flags.given("version") && reply.versions(i).version() != *only) continue;
    if (std::exchange(shown, true)) context.ui().line();
    show_version(context, flags, reply.versions(i), i < reply.diffs_size() ? &reply.diffs(i) : nullptr);
  }
  if (!shown)
    co_return usage(context, std::format("Error retrieving job versions: version {} is not kept any more", *only));
  co_return 0;
}

}  // namespace steppe::cli
