// The methods of JobEndpoint that show what a job lacks, and keep its grants.
#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/rights.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/rights/job_rights.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Bytes kMaxGrantsOfJob = Bytes::kib(256);

// The tasks of a run have its parent's identity.
std::string grants_row_id(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id) {
  const auto job = snapshot.job(space, job_id);
  return std::format("{}/{}", space, job && !job->parent_id().empty() ? job->parent_id() : std::string_view(job_id));
}

}  // namespace

JobEndpoint::Done JobEndpoint::missing_rights(const schema::JobRightsRequest& request, const Call& call,
                                              schema::JobRightsReply& reply) {
  if (request.has_job() && request.job().id() != request.job_id())
    co_return endpoint::bad_request("Job ID does not match the request's path");

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto registered = snapshot.job(call.space(), request.job_id());
  if (!request.has_job() && !registered) co_return endpoint::not_found("job");

  rights::GrantScope scope{.wide = request.wide()};
  if (!call.identity().allows(endpoint::Capability::kManagement, {}))
    scope.team = rights::TeamRules::of_token(snapshot, call.identity().accessor());

  auto judge = [&]() -> endpoint::Outcome<> {
    schema::Job job = request.has_job() ? request.job() : registered->decode();
    job.set_namespace_(call.space());
    if (request.has_job()) STEPPE_TRY_VOID(admit_job(core_, snapshot, &job));
    const rights::Acls acls = core_.settings.acl.enabled ? rights::Acls::kOn : rights::Acls::kOff;
    reply = rights::missing_rights(snapshot, job, acls, scope);
    return {};
  };
  const size_t bytes = request.ByteSizeLong() + state::job_bytes(snapshot, call.space(), request.job_id());
  STEPPE_CO_TRY_VOID(co_await run_by_size(core_, bytes, judge));

  const std::string id = grants_row_id(snapshot, call.space(), request.job_id());
  *reply.mutable_grants() = tables::kJobGrants.find_or_new(snapshot, id).row.grants();
  reply.mutable_meta()->set_index(snapshot.index());
  co_return endpoint::Outcome<>();
}

// The policies are derived here again, so a caller cannot choose their rules.
JobEndpoint::Done JobEndpoint::grant(const schema::JobRightsRequest& request, const Call& call,
                                     schema::JobRightsReply& reply) {
  STEPPE_CO_TRY_VOID(co_await missing_rights(request, call, reply));
  if (!reply.refused().empty()) {
    const int others = reply.refused_size() - 1;
    co_return endpoint::denied_because(call.identity(),
                                       reply.refused(0) + (others > 0 ? std::format(" (and {} more)", others) : ""));
  }
  if (reply.policies().empty()) co_return endpoint::Outcome<>();

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto maker = tables::kAclTokens.find(snapshot, call.identity().accessor());
  if (!maker) co_return endpoint::denied_because(call.identity(), "only an ACL token can grant");

  auto stored = tables::kJobGrants.find_or_new(snapshot, grants_row_id(snapshot, call.space(), request.job_id()));
  for (const schema::ACLPolicy& policy : reply.policies()) {
    schema::JobGrant& made = *stored.row.add_grants();
    *made.mutable_policy() = policy;
    made.set_maker_accessor_id(maker->accessor_id());
    made.set_maker_name(maker->name());
    made.set_create_time(core_.loop.wall().unix_ns);
  }
  if (stored.row.ByteSizeLong() > kMaxGrantsOfJob.count) {
    co_return endpoint::too_large(std::format(
        "the job's grants would exceed 256 KiB: {} ends them all, and {} then makes those that it still needs",
        CommandLine("job grant -revoke").in(call.space()).quoted(),
        CommandLine("job grant").in(call.space()).quoted()));
  }

  STEPPE_CO_TRY_VOID(co_await ItemBatch().update(stored).commit(core_, *reply.mutable_meta()));
  *reply.mutable_grants() = stored.row.grants();
  core_.log.info("a job was granted rights", {{"job", stored.id}, {"by", call.identity().name()}});
  co_return endpoint::Outcome<>();
}

// Answers with the grants that it has ended.
JobEndpoint::Done JobEndpoint::revoke_grants(const schema::JobRightsRequest& request, const Call& call,
                                             schema::JobRightsReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto stored = tables::kJobGrants.find_or_new(snapshot, grants_row_id(snapshot, call.space(), request.job_id()));
  if (stored.index == 0) co_return endpoint::Outcome<>();

  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(tables::kJobGrants, stored.id).commit(core_, *reply.mutable_meta()));
  *reply.mutable_grants() = stored.row.grants();
  core_.log.info("a job's grants were revoked", {{"job", stored.id}, {"by", call.identity().name()}});
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
