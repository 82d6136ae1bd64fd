#include "agent/cli/job/job_grant.h"

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/rights.pb.h"

namespace steppe::cli {
namespace {

void show_rights(Ui& ui, const schema::JobRightsReply& rights) {
  for (const schema::ACLPolicy& policy : rights.policies()) {
    ui.line(ui.bold(std::format("Policy {} for task \"{}\" of group \"{}\":", policy.name(),
                                printable(policy.job().task()), printable(policy.job().group()))));
    ui.line(policy.rules());
  }
  for (const schema::Intention& intention : rights.intentions())
    ui.line(std::format("{} {} => {} (allow)", ui.bold("Intention:"), intention.source(), intention.destination()));

  for (const std::string& clause : rights.withheld()) ui.warn("Not granted: " + printable(clause));
  if (rights.missing().empty()) ui.line("The job has all the rights that its text shows");
}

// Policies need the stronger token, so a token that is too weak changes nothing.
io::Task<Result<>> create_rights(Context& context, const schema::JobRightsReply& rights) {
  for (const schema::ACLPolicy& policy : rights.policies()) {
    STEPPE_CO_TRY_VOID(
        co_await context.request("PUT", "/v1/acl/policy/" + policy.name(), {}, schema::write_json(policy)));
    context.ui().line("Created the policy " + policy.name());
  }

  for (const schema::Intention& intention : rights.intentions()) {
    STEPPE_CO_TRY_VOID(co_await context.request("PUT", "/v1/connect/intentions", {}, schema::write_json(intention)));
    context.ui().line(std::format("Created the intention {} => {}", intention.source(), intention.destination()));
  }
  co_return Result<>();
}

io::Task<Result<>> grant_by(Context& context, const schema::JobRightsRequest& request, std::string space,
                            Granting granting) {
  schema::JobRightsReply rights;
  const std::string path = std::format("/v1/job/{}/rights", http::percent_encode(request.job_id()));
  std::string body = schema::write_json(request, {.redact = false});
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("PUT", path, in_space(space), std::move(body)));

  // An earlier release takes the whole path for a job's id.
  if (answer.status == 400) co_return refusal(answer).wrap("the agent may be of a release that cannot grant");
  if (answer.status != 200) co_return refusal(answer);
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &rights));

  show_rights(context.ui(), rights);
  if (granting == Granting::kShow) co_return Result<>();
  co_return co_await create_rights(context, rights);
}

}  // namespace

io::Task<Result<>> grant_rights(Context& context, const schema::Job& job, Granting granting) {
  schema::JobRightsRequest request;
  request.set_job_id(job.id());
  *request.mutable_job() = job;

  if (context.options().region.empty()) context.go_to_region(job.region());
  co_return co_await grant_by(context, request, job.namespace_(), granting);
}

io::Task<Result<>> grant_for_run(Context& context, const schema::JobRegisterRequest& request) {
  const schema::Job& job = request.job();
  if (request.enforce_index()) {
    if (context.options().region.empty()) context.go_to_region(job.region());
    STEPPE_CO_TRY(
        const http::Response answer,
        co_await context.exchange("GET", "/v1/job/" + http::percent_encode(job.id()), in_space(job.namespace_()), ""));

    schema::Job current;
    if (answer.status == 200) STEPPE_CO_TRY_VOID(read_answer(answer.body, &current));
    else if (answer.status != 404) co_return refusal(answer);
    if (current.job_modify_index() != request.job_modify_index()) co_return Result<>();
  }
  co_return co_await grant_rights(context, job, Granting::kCreate);
}

io::Task<int> job_grant(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());

  schema::JobRightsRequest request;
  request.set_job_id(name->id);
  const Result<> done =
      co_await grant_by(context, request, name->space, flags.on("dry-run") ? Granting::kShow : Granting::kCreate);
  co_return done.ok() ? 0 : fail(context, "granting rights", done.error());
}

}  // namespace steppe::cli
