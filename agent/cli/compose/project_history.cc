#include "agent/cli/compose/project_history.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/local_project.h"
#include "agent/cli/job/job_devices.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

bool has_ended(const schema::AllocListStub& alloc) {
  return alloc.client_status() == "complete" || alloc.client_status() == "failed" || alloc.client_status() == "lost";
}

// By the paths of the variables.
std::map<std::string, compose::ItemNames> items_of_version(const schema::Job& job) {
  std::map<std::string, compose::ItemNames> out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      compose::ItemNames names = compose::items_read_by(task.SerializeAsString());
      if (!names.empty())
        out[std::format("nomad/jobs/{}/{}/{}", job.id(), group.name(), task.name())] = std::move(names);
    }
  }
  return out;
}

Context::Read read_of_allocations(const std::string& project) {
  Context::Read read{"/v1/allocations"};
  read.query.add("resources", "true");
  const std::string jobs =
      std::format(R"(JobID == "{}" or JobID matches "^{}")", project, model::one_off_job_id(project, ""));
  read.query.add("filter", std::format(R"(({}) and DesiredStatus == "run" and NextAllocation == "")", jobs));
  return read;
}

Context::Read read_of_checks(const std::string& alloc_id) {
  return {std::format("/v1/client/allocation/{}/checks", alloc_id)};
}

}  // namespace

io::Task<Result<std::map<std::string, compose::ItemUse>>> item_use_of_project(Context& context, std::string name) {
  schema::JobVersionsReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(name) + "/versions", {}, &reply));
  schema::JobAllocationsReply allocs;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(name) + "/allocations", {}, &allocs, "Allocations"));

  std::map<uint64_t, schema::Job, std::greater<>> versions;
  for (const schema::Job& job : reply.versions()) versions[job.version()] = job;
  std::set<uint64_t> needed;
  const auto stable = std::ranges::find_if(versions, [](const auto& one) { return one.second.stable(); });
  if (stable != versions.end() && !versions.begin()->second.stop()) needed.insert(stable->first);

  for (const schema::AllocListStub& stub : allocs.allocations()) {
    if (has_ended(stub)) continue;
    needed.insert(stub.job_version());
    if (versions.contains(stub.job_version())) continue;

    // An allocation can outlast its version's place in the job's history.
    schema::Allocation alloc;
    STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/allocation/" + stub.id(), {}, &alloc));
    versions[stub.job_version()] = alloc.job();
  }

  std::map<std::string, compose::ItemUse> out;
  for (const auto& [version, job] : versions) {
    for (const auto& [path, names] : items_of_version(job)) {
      out[path].history.push_back(names);
      if (needed.contains(version)) out[path].needed.insert(names.begin(), names.end());
    }
  }
  co_return out;
}

io::Task<Result<bool>> has_version_failed(Context& context, const schema::Job& job) {
  STEPPE_CO_TRY(const std::string body, co_await context.get(project_path(job.id()) + "/deployment", {}));
  schema::Deployment deployment;
  if (trim(body) != "null") STEPPE_CO_TRY_VOID(read_answer(body, &deployment));
  if (deployment.job_version() == job.version() && deployment.status() == "failed") co_return true;

  // A fleet's version may be stopped after its deployment has succeeded.
  const Result<schema::JobDevices> fleet = co_await fetch_devices(context, {job.id(), job.namespace_()});
  if (fleet.ok() && std::ranges::contains(fleet->stopped(), job.version(), &schema::StoppedVersion::version))
    co_return true;

  STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, job.id()));
  co_return std::ranges::any_of(reply.allocations(), [&](const schema::AllocListStub& alloc) {
    if (alloc.job_id() != job.id()) return false;
    return alloc.job_version() == job.version() && alloc.client_status() == "failed" &&
           alloc.followup_eval_id().empty();
  });
}

io::Task<Result<schema::AllocListReply>> project_allocations(Context& context, std::string name) {
  const Context::Read read = read_of_allocations(name);
  schema::AllocListReply all;
  STEPPE_CO_TRY_VOID(co_await context.get_into(read.path, read.query, &all, "Allocations"));

  // After a snapshot is restored, an allocation that has ended does not name the one that took its place.
  const auto place_of = [](const schema::AllocListStub& alloc) {
    return std::pair(alloc.name(), alloc.job_type() == "system" ? alloc.node_id() : std::string());
  };
  const auto rank_of = [](const schema::AllocListStub& alloc) {
    return std::pair(!has_ended(alloc), alloc.create_index());
  };
  std::map<std::pair<std::string, std::string>, std::pair<bool, uint64_t>> best;
  for (const schema::AllocListStub& alloc : all.allocations())
    best[place_of(alloc)] = std::max(best[place_of(alloc)], rank_of(alloc));

  schema::AllocListReply out;
  for (const schema::AllocListStub& alloc : all.allocations()) {
    if (!has_ended(alloc) || rank_of(alloc) == best[place_of(alloc)]) *out.add_allocations() = alloc;
  }
  co_return out;
}

io::Task<std::map<std::string, schema::AllocChecksReply>> checks_of(Context& context,
                                                                    std::vector<std::string> alloc_ids) {
  std::vector<Context::Read> reads;
  reads.reserve(alloc_ids.size());
  for (const std::string& id : alloc_ids) reads.push_back(read_of_checks(id));
  const Context::ReadAhead ahead = co_await context.read_ahead(reads);

  std::map<std::string, schema::AllocChecksReply> checks;
  for (size_t i = 0; i < reads.size(); ++i) {
    const Result<> got = co_await context.get_into(reads[i].path, {}, &checks[alloc_ids[i]], "Results");
    if (!got.ok() && got.error().code() == Code::kUnavailable) checks.erase(alloc_ids[i]);
  }
  co_return checks;
}

io::Task<Context::ReadAhead> read_project_ahead(Context& context, const std::string& name) {
  const std::string path = project_path(name);
  const std::string& space = context.options().space;
  const Context::Read allocs = read_of_allocations(name),
                      devices{path + "/devices", in_space(space.empty() ? "default" : space)};
  return context.read_ahead({{path}, allocs, allocs, devices, {path + "/deployment"}, {path + "/homes"}});
}

io::Task<Context::ReadAhead> read_health_ahead(Context& context, const std::string& name,
                                               const schema::AllocListReply& allocs) {
  constexpr size_t kLooks = 3;  // for completed services, for health, and for the table
  std::vector<Context::Read> reads(kLooks, read_of_allocations(name));
  for (const schema::AllocListStub& alloc : allocs.allocations()) {
    if (alloc.client_status() == "running") reads.insert(reads.end(), kLooks - 1, read_of_checks(alloc.id()));
  }
  return context.read_ahead(std::move(reads));
}

}  // namespace steppe::cli
