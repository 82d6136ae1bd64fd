#include <format>

#include "agent/cli/job/commands.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {

namespace {

std::string tag_path(const JobName& name, const std::string& tag) {
  return std::format("/v1/job/{}/versions/{}/tag", http::percent_encode(name.id), http::percent_encode(tag));
}

}  // namespace

io::Task<int> job_tag_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  if (!flags.given("name")) co_return misused(context, "A version tag name is required");
  const Result<uint64_t> version = flags.unsigned_number("version", 0);
  if (!version.ok()) co_return usage(context, version.error().message());
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  schema::JobTagRequest request;
  request.set_version(*version);
  if (!flags.given("version")) {
    schema::Job job;
    Result<> got = co_await context.get_into("/v1/job/" + http::percent_encode(name->id), in_space(name->space), &job);
    if (!got.ok()) co_return fail(context, "retrieving job versions", got.error());
    request.set_version(job.version());
  }
  request.set_description(flags.text("description"));
  Result<> put =
      co_await context.put_into(tag_path(*name, flags.text("name")), in_space(name->space), request, nullptr);
  if (!put.ok()) co_return fail(context, "tagging job version", put.error());
  context.ui().line(std::format("Job version {} tagged with name \"{}\"", request.version(), flags.text("name")));
  co_return 0;
}

io::Task<int> job_tag_unset(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  if (!flags.given("name")) co_return misused(context, "A version tag name is required");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  Result<http::Response> gone =
      co_await context.request("DELETE", tag_path(*name, flags.text("name")), in_space(name->space));
  if (!gone.ok()) co_return fail(context, "tagging job version", gone.error());
  context.ui().line(std::format("Tag \"{}\" removed from job \"{}\"", flags.text("name"), flags.words()[0]));
  co_return 0;
}

}  // namespace steppe::cli
