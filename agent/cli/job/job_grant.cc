#include "agent/cli/job/job_grant.h"

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/rights.pb.h"

namespace steppe::cli {
namespace {

enum class Granting : uint8_t { kShow, kAllOrNothing, kAllThatItCan };

std::string grant_line(const schema::JobGrant& grant) {
  return std::format("{} for task \"{}\", by the token \"{}\" ({:.8}) on {}", grant.policy().name(),
                     printable(grant.policy().job().task()), printable(grant.maker_name()), grant.maker_accessor_id(),
                     date(grant.create_time()));
}

void show_rights(Ui& ui, const schema::JobRightsReply& rights) {
  for (const schema::JobGrant& grant : rights.grants()) {
    ui.line(ui.bold(std::format("The job has the grant {}:", grant_line(grant))));
    ui.line(grant.policy().rules());
  }
  for (const schema::ACLPolicy& policy : rights.policies()) {
    ui.line(ui.bold(std::format("Policy {} for task \"{}\" of group \"{}\":", policy.name(),
                                printable(policy.job().task()), printable(policy.job().group()))));
    ui.line(policy.rules());
  }
  for (const schema::Intention& intention : rights.intentions())
    ui.line(std::format("{} {} => {} (allow)", ui.bold("Intention:"), intention.source(), intention.destination()));

  for (const std::string& clause : rights.withheld()) ui.warn("Not granted: " + printable(clause));
  if (!rights.wide().empty()) ui.warn("An administrator can grant what reaches beyond the namespace by adding -wide");
  if (rights.missing().empty()) ui.line("The job has all the rights that its text shows");
}

io::Task<Result<>> create_intentions(Context& context, const schema::JobRightsReply& rights) {
  for (const schema::Intention& intention : rights.intentions()) {
    STEPPE_CO_TRY_VOID(co_await context.request("PUT", "/v1/connect/intentions", {}, schema::write_json(intention)));
    context.ui().line(std::format("Created the intention {} => {}", intention.source(), intention.destination()));
  }
  co_return Result<>();
}

std::string grants_route(const std::string& job_id) {
  return std::format("/v1/job/{}/grants", http::percent_encode(job_id));
}

// The steps are in an order in which a token that is too weak changes nothing.
io::Task<Result<>> create_grants(Context& context, const schema::JobRightsRequest& request, std::string space,
                                 const schema::JobRightsReply& rights) {
  if (rights.refused().empty()) STEPPE_CO_TRY_VOID(co_await create_intentions(context, rights));
  if (rights.policies().empty()) co_return Result<>();

  const std::string body = schema::write_json(request, {.redact = false});
  STEPPE_CO_TRY_VOID(co_await context.request("PUT", grants_route(request.job_id()), in_space(space), body));
  for (const schema::ACLPolicy& policy : rights.policies())
    context.ui().line(std::format("Created the grant {}, which ends with the job", policy.name()));
  co_return Result<>();
}

io::Task<Result<>> revoke_grants(Context& context, JobName name) {
  STEPPE_CO_TRY(const http::Response answer,
                co_await context.request("DELETE", grants_route(name.id), in_space(name.space), ""));
  schema::JobRightsReply ended;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &ended));

  for (const schema::JobGrant& grant : ended.grants()) context.ui().line("Revoked the grant " + grant_line(grant));
  if (ended.grants().empty()) context.ui().line("The job has no grants. `steppe acl policy list` shows its policies");
  co_return Result<>();
}

io::Task<Result<>> grant_by(Context& context, const schema::JobRightsRequest& request, std::string space,
                            Granting granting) {
  schema::JobRightsReply rights;
  const std::string path = std::format("/v1/job/{}/rights", http::percent_encode(request.job_id()));
  std::string body = schema::write_json(request, {.redact = false});
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("PUT", path, in_space(space), std::move(body)));
  if (answer.status != 200) co_return refusal(answer);
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &rights));

  show_rights(context.ui(), rights);
  if (granting == Granting::kShow) {
    for (const std::string& clause : rights.refused()) context.ui().warn("Not with this token: " + printable(clause));
    co_return Result<>();
  }

  if (granting == Granting::kAllOrNothing && !rights.withheld().empty()) {
    co_return Error(Code::kInvalid,
                    "the job would lack the rights above, so nothing was granted or submitted. To run it without them, "
                    "leave out -grant");
  }

  STEPPE_CO_TRY_VOID(co_await create_grants(context, request, space, rights));
  if (rights.withheld().empty()) co_return Result<>();
  co_return Error(Code::kInvalid, "the job still lacks the rights that were not granted");
}

io::Task<Result<>> grant_rights(Context& context, const Flags& flags, const schema::Job& job, Granting granting) {
  schema::JobRightsRequest request;
  request.set_job_id(job.id());
  request.set_wide(flags.on("wide"));
  *request.mutable_job() = job;

  if (context.options().region.empty()) context.go_to_region(job.region());
  co_return co_await grant_by(context, request, job.namespace_(), granting);
}

}  // namespace

io::Task<Result<>> show_grants(Context& context, const Flags& flags, const schema::Job& job) {
  return grant_rights(context, flags, job, Granting::kShow);
}

io::Task<Result<>> grant_for_run(Context& context, const Flags& flags, const schema::JobRegisterRequest& request) {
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
  co_return co_await grant_rights(context, flags, job, Granting::kAllOrNothing);
}

io::Task<int> job_grant(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  if (flags.on("revoke") && (flags.on("dry-run") || flags.on("wide")))
    co_return misused(context, "-revoke excludes -dry-run and -wide");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());

  if (flags.on("revoke")) {
    const Result<> revoked = co_await revoke_grants(context, *name);
    co_return revoked.ok() ? 0 : fail(context, "revoking grants", revoked.error());
  }

  schema::JobRightsRequest request;
  request.set_job_id(name->id);
  request.set_wide(flags.on("wide"));
  const Result<> done =
      co_await grant_by(context, request, name->space, flags.on("dry-run") ? Granting::kShow : Granting::kAllThatItCan);
  co_return done.ok() ? 0 : fail(context, "granting rights", done.error());
}

}  // namespace steppe::cli
