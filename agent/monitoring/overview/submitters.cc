#include "agent/monitoring/overview/submitters.h"

#include <format>
#include <set>

#include "agent/schema/acl.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/version_origin.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::overview {
namespace {

constexpr size_t kMaxUnstored = 20'000, kMaxNameBytes = 256, kJobsInOneEntry = 64;
constexpr int kMaxVersions = 32;

schema::JobSubmitter submitter_of(const state::Snapshot& snapshot, const endpoint::Identity* who) {
  schema::JobSubmitter out;
  std::string name;
  if (who == nullptr) {
    out.set_kind("servers");
  } else if (const endpoint::Workload* task = who->workload()) {
    out.set_kind("job");
    name = task->space + "/" + task->job_id;
  } else if (!who->accessor().empty()) {
    out.set_kind("token");
    out.set_accessor_prefix(std::string(who->accessor().substr(0, 8)));
    if (const auto token = tables::kAclTokens.find(snapshot, who->accessor())) name = token->name();
  } else if (who->name() == "anonymous") {
    out.set_kind("anonymous");
  }

  out.set_name(to_utf8(name.substr(0, kMaxNameBytes)));
  return out;
}

std::string describe_submitter(const schema::JobSubmitter& one, const endpoint::Identity& reader) {
  if (one.kind() == "servers") return "the servers";
  if (one.kind() == "anonymous") return "a caller without a token";
  if (one.kind() == "job") {
    const bool may_know = reader.allows(endpoint::Capability::kReadJob, one.name().substr(0, one.name().find('/')));
    return may_know ? "the job " + one.name() : "a job of another namespace";
  }

  if (one.kind() != "token") return "an unknown caller";
  if (one.name().empty()) return "token " + one.accessor_prefix();
  return std::format("{} (token {})", one.name(), one.accessor_prefix());
}

}  // namespace

Submitters::Submitters(server::Core& core) : core_(core) {
  core_.on_job_version = std::bind_front(&Submitters::note, this);
}

Submitters::~Submitters() { core_.on_job_version = nullptr; }

io::Task<void> Submitters::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kSubmitters, std::bind_front(&Submitters::store, this), std::move(stop));
}

void Submitters::note(const server::VersionOrigin& origin) {
  // Without ACLs only a folder's commit is worth a record.
  if (!core_.settings.acl.enabled && !origin.action.starts_with("applied")) return;

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto job = snapshot.job(origin.space, origin.job_id);
  if (!job || unstored_.size() >= kMaxUnstored || !core_.commands.allowed(schema::LogItems()).ok()) return;

  for (const state::JobVersionView& version : snapshot.job_versions(origin.space, origin.job_id)) {
    if (version.spec().job_modify_index() != origin.index) continue;

    schema::JobSubmitter one = submitter_of(snapshot, origin.by);
    one.set_action(std::string(origin.action));
    one.set_job_modify_index(origin.index);
    one.set_submit_time(version.version() == job->version() ? job->submit_time() : version.decode().submit_time());
    unstored_.emplace(state::job_key(origin.space, origin.job_id), std::move(one));
    core_.duties.wake(server::Duty::kSubmitters);
  }
}

schema::JobSubmitters Submitters::of(const state::Snapshot& snapshot, const state::JobView& job) const {
  const std::string key = state::job_key(job.ns(), job.id());
  const schema::JobSubmitters stored = tables::kJobSubmitters.find_or_new(snapshot, key).row;
  std::map<uint64_t, const schema::JobSubmitter*> by_index;
  for (const schema::JobSubmitter& one : stored.versions()) by_index[one.job_modify_index()] = &one;
  for (auto [at, end] = unstored_.equal_range(key); at != end; ++at)
    by_index[at->second.job_modify_index()] = &at->second;

  schema::JobSubmitters kept;
  for (const state::JobVersionView& version : snapshot.job_versions(job.ns(), job.id())) {
    const auto found = by_index.find(version.spec().job_modify_index());
    if (found != by_index.end() && kept.versions_size() < kMaxVersions) *kept.add_versions() = *found->second;
  }
  return kept;
}

io::Task<endpoint::Outcome<>> Submitters::store(server::DutyPass& pass) {
  // What is noted meanwhile waits for the next pass, which lets it share an entry.
  std::set<std::string> keys;
  for (const auto& [key, one] : unstored_) keys.insert(key);

  while (!keys.empty()) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    const state::Snapshot snapshot = core_.store.snapshot();
    server::ItemBatch batch;
    std::vector<decltype(unstored_)::iterator> written;
    for (size_t i = 0; i < kJobsInOneEntry && !keys.empty(); ++i) {
      const std::string key = std::move(keys.extract(keys.begin()).value());
      for (auto [at, end] = unstored_.equal_range(key); at != end; ++at) written.push_back(at);

      const state::JobName name = state::JobName::of_key(key);
      if (const auto job = snapshot.job(name.space, name.id))
        batch.put(tables::kJobSubmitters, key, of(snapshot, *job));
    }

    if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    for (const auto& at : written) unstored_.erase(at);
  }
  co_return endpoint::Outcome<>();
}

// The index alone could be that of another version after a restore.
std::string origin_of(const schema::Job& version, const schema::JobSubmitters& known,
                      const endpoint::Identity& reader) {
  for (const schema::JobSubmitter& one : known.versions()) {
    if (one.job_modify_index() == version.job_modify_index() && one.submit_time() == version.submit_time())
      return std::format("{} by {}", one.action(), describe_submitter(one, reader));
  }
  return "submitter unknown";
}

}  // namespace steppe::overview
