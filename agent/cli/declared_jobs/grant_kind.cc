#include <format>

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_jobs/declared_job.h"
#include "agent/cli/declared_jobs/kinds.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/schema/rights.pb.h"

namespace steppe::cli::declared {
namespace {

// `route` is "/rights", which only asks, or "/grants".
io::Task<Result<schema::JobRightsReply>> put_rights(Context& context, const Object& grant, const char* route,
                                                    const schema::Job& job) {
  schema::JobRightsRequest request;
  request.set_job_id(grant.name);
  *request.mutable_job() = job;

  schema::JobRightsReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(job_route(grant.name) + route, in_space(grant.space), request, &reply));
  co_return reply;
}

io::Task<Result<Objects>> find_grant(Session& session, const Key& key) {
  Object object{.space = key.space, .name = key.name};
  schema::JobRightsReply rights;
  const Result<> got = co_await session.context.get_into(job_route(key.name) + "/rights", in_space(key.space), &rights);
  if (!got.ok() && got.error().code() != Code::kNotFound) co_return got.error();
  if (rights.grants().empty()) co_return Objects();

  for (const schema::JobGrant& grant : rights.grants()) object.fields[grant.policy().name()] = grant.policy().rules();
  co_return Objects{object};
}

io::Task<Result<Objects>> list_grants(Session& session) {
  STEPPE_CO_TRY(const Objects jobs, co_await list_jobs(session));
  std::vector<Context::Read> reads;
  reads.reserve(jobs.size());
  for (const Object& job : jobs) reads.push_back({job_route(job.name) + "/rights", in_space(job.space)});
  const Context::ReadAhead ahead = co_await session.context.read_ahead(std::move(reads));

  Objects grants;
  for (const Object& job : jobs) {
    const Key key{"grant", job.space, job.name};
    STEPPE_CO_TRY(const Objects found, co_await find_grant(session, key));
    grants.insert(grants.end(), found.begin(), found.end());
  }
  co_return grants;
}

Result<Objects> read_grants(Context& /*context*/, Folder& folder) {
  STEPPE_TRY(const std::vector<Block> blocks, blocks_in(folder, "grant"));
  Objects grants;
  for (const Block& block : blocks) {
    grants.push_back({.space = at(block.value, "Namespace").text(),
                      .name = at(block.value, "JobID").text(),
                      .origin = block.origin});
  }
  return grants;
}

io::Task<Result<>> export_grants(Session& /*session*/, const Objects& grants, Export& out) {
  for (const Object& grant : grants) {
    Json block = json_with("JobID", json_text(grant.name));
    slot(block, "Namespace") = json_text(grant.space);
    out.blocks.push_back(block_text(cluster_block("grant"), block));
  }
  co_return Result<>();
}

Result<DeclaredJob*> job_of_grant(const Session& session, const Object& grant) {
  const auto found = session.declared.find({"job", grant.space, grant.name});
  if (found == session.declared.end()) return {Code::kNotFound, "the folder has no such job: remove this block"};
  return &job_of(*found->second);
}

io::Task<Result<>> plan_grant(Session& session, Change& change) {
  const Object& grant = change.object();
  if (change.action == Action::kRemove) co_return Result<>();

  STEPPE_CO_TRY(DeclaredJob* const declared, job_of_grant(session, grant));
  change.details = {"+ the keys and variables that the job's text reads"};
  if (!declared->is_parsed || awaits_its_needs(session, declared->job)) co_return Result<>();

  STEPPE_CO_TRY(const schema::JobRightsReply rights,
                co_await put_rights(session.context, grant, "/rights", declared->job));
  for (const std::string& clause : rights.withheld()) change.notes.push_back("declare a policy for this: " + clause);
  for (const schema::Intention& one : rights.intentions())
    change.notes.push_back(std::format("declare the intention {} => {}", one.source(), one.destination()));
  change.lacks.insert(change.lacks.end(), rights.refused().begin(), rights.refused().end());

  // The rules follow from the job, whose digest a saved plan has. So they are shown as effects.
  if (rights.policies().empty()) change.action = Action::kNone;
  for (const std::string& clause : rights.missing()) change.effects.push_back("until now, " + clause);
  co_return Result<>();
}

io::Task<Result<>> apply_grant(Session& session, const Change& change) {
  STEPPE_CO_TRY(const DeclaredJob* declared, job_of_grant(session, *change.wanted));
  STEPPE_CO_TRY_VOID(co_await put_rights(session.context, *change.wanted, "/grants", declared->job));
  co_return Result<>();
}

io::Task<Result<>> revoke_grant(Session& session, const Change& change) {
  const std::string route = job_route(change.live->name) + "/grants";
  STEPPE_CO_TRY_VOID(co_await session.context.request("DELETE", route, in_space(change.live->space)));
  co_return Result<>();
}

}  // namespace

Kind grant_kind() {
  return {.name = "grant",
          .stage = Stage::kJobs,
          .is_never_listed = true,
          .list = list_grants,
          .read = read_grants,
          .write = export_grants,
          .plan = plan_grant,
          .apply = apply_grant,
          .remove = revoke_grant,
          .find = find_grant};
}

}  // namespace steppe::cli::declared
