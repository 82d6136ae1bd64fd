#include "agent/server/jobs/job_harms.h"

#include <algorithm>
#include <format>

#include "agent/compose/changes/likeness.h"
#include "agent/compose/changes/plan.h"
#include "agent/ingress/ingress_job.h"
#include "agent/ingress/shared_routes.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/jobs/job_items.h"
#include "agent/server/jobs/project_warnings.h"
#include "agent/state/job_key.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using schema::HarmKind;

bool is_project(const schema::Job& job) { return job.meta().contains(job_settings::kCompose.key); }

// Spares the decoding of most jobs.
bool may_mention(const state::JobView& job, std::string_view text) { return job.spec().encoded().contains(text); }

// A service with the count 0 is dead too, and may be scaled up at any time.
bool has_ended(const state::JobView& job) {
  const bool is_batch = job.type() == state::JobType::kBatch || job.type() == state::JobType::kSysBatch;
  return job.stop() || (is_batch && job.status() == state::JobStatus::kDead);
}

bool is_ingress(std::string_view space, std::string_view id) {
  return space == ingress::kNamespace && id == ingress::kJob;
}

// The routes' rows follow their jobs a moment later, so a job whose row is behind is read itself.
ingress::AddressUsers live_addresses(const state::Snapshot& snapshot, const std::string& space) {
  ingress::AddressUsers users;
  snapshot.each_job(state::job_key(space, ""), state::Order::kForward, [&](const state::JobView& job) {
    if (job.ns() != space) return false;
    if (has_ended(job)) return true;

    const std::string id(job.id());
    const auto row = tables::kIngressRoutes.find(snapshot, std::format("{}/{}", space, id));
    std::set<std::string> addresses;
    if (row && row->job_modify_index() == job.job_modify_index()) addresses = ingress::addresses_in(*row);
    else if (ingress::may_have_route_tags(job.spec().encoded())) addresses = ingress::addresses_in(job.decode());

    for (const std::string& address : addresses) users[address].insert(id);
    return true;
  });
  return users;
}

void add_shared_names(const state::Snapshot& snapshot, const schema::Job& job, schema::Harms& harms) {
  const auto proxy = snapshot.job(ingress::kNamespace, ingress::kJob);
  if (!proxy || proxy->stop() || job.stop()) return;
  const std::set<std::string> wanted = ingress::unshared_addresses_in(job);
  if (wanted.empty()) return;

  const ingress::AddressUsers users = live_addresses(snapshot, job.namespace_());
  for (const std::string& address : wanted) {
    const auto jobs = users.find(address);
    if (jobs == users.end() || jobs->second.contains(job.id())) continue;

    harms.push_back(
        schema::make_harm(HarmKind::kShareName, address,
                          std::format("https://{} is in use by the job {}, and {} would get a share of its visitors.",
                                      address, *jobs->second.begin(), job.id())));
  }
}

// Commands such as `compose stop` make versions without a file.
compose::Origin latest_origin(const state::Snapshot& snapshot, const state::JobView& job) {
  std::set<uint64_t, std::greater<>> versions;
  for (const state::JobVersionView& one : snapshot.job_versions(job.ns(), job.id())) versions.insert(one.version());

  for (const uint64_t version : versions) {
    if (const auto file = job_source(snapshot, job.ns(), job.id(), version))
      return compose::Origin::of_source(file->source());
  }
  return {};
}

std::string doubt_of_replacement(const state::Snapshot& snapshot, const state::JobView& stored, const schema::Job& old,
                                 const schema::Job& job, const schema::JobSubmission& submission) {
  if (old.stop() && volumes::homes_of_job(snapshot, old.namespace_(), old.id()).empty()) return "";

  compose::Likeness likeness = compose::likeness_of(compose::Origin::of_source(submission.source()),
                                                    compose::images_of(job), latest_origin(snapshot, stored), old);
  likeness.has_other_addresses = compose::have_other_addresses(old, job);
  return compose::namesake_doubt(
      likeness, old.stop() ? compose::ProjectChange::kReplaceStopped : compose::ProjectChange::kReplace);
}

void add_project_harms(const state::Snapshot& snapshot, const schema::Job& job, const schema::JobSubmission& submission,
                       schema::Harms& harms) {
  const auto stored = snapshot.job(job.namespace_(), job.id());
  if (!stored || (!is_project(job) && !may_mention(*stored, job_settings::kCompose.key))) return;
  const schema::Job old = stored->decode();
  if (!is_project(job) && !is_project(old)) return;

  const std::string subject = std::format("{}/{}", job.namespace_(), job.id());
  if (const std::string doubt = doubt_of_replacement(snapshot, *stored, old, job, submission); !doubt.empty()) {
    harms.push_back(
        schema::make_harm(HarmKind::kReplaceProject, subject, compose::namesake_harm_text(job.id(), doubt)));
  }

  // A plain job's pool is as Nomad defines it.
  const bool leaves_pool = is_project(old) && old.node_pool() != job.node_pool() && old.node_pool() != "all";
  if (leaves_pool && std::ranges::any_of(job.task_groups(), needs_secrets_to_start)) {
    harms.push_back(schema::make_harm(
        HarmKind::kMoveSecrets, subject,
        std::format("The project {} would leave the pool {}, and the nodes of the pool {} would get its secrets.",
                    job.id(), old.node_pool(), job.node_pool())));
  }
}

}  // namespace

bool may_do_harm(const state::Snapshot& snapshot, const schema::Job& job) {
  const auto stored = snapshot.job(job.namespace_(), job.id());
  if (is_ingress(job.namespace_(), job.id()) && job.stop()) return true;
  if (is_project(job) || (stored && may_mention(*stored, job_settings::kCompose.key))) return true;
  return snapshot.job(ingress::kNamespace, ingress::kJob) && !ingress::addresses_in(job).empty();
}

schema::Harms harms_of_stop(const state::Snapshot& snapshot, std::string_view space, std::string_view id) {
  const auto proxy = is_ingress(space, id) ? snapshot.job(space, id) : std::nullopt;
  if (!proxy || proxy->stop() || !cluster_settings::kPrivatePorts.is_on(snapshot)) return {};

  size_t guarded = 0;
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (!has_ended(job) && ingress::may_have_route_tags(job.spec().encoded()) && ingress::has_login(job.decode()))
      ++guarded;
    return true;
  });
  if (guarded == 0) return {};

  // The caller may not be allowed to read those jobs, so they are only counted.
  return {schema::make_harm(
      HarmKind::kTurnOffProtection, "ingress",
      std::format("Without the ingress, any host reaches the ports behind the logins of {} {}. To keep a port closed, "
                  "list it in steppe_private_ports.",
                  guarded, guarded == 1 ? "job" : "jobs"))};
}

schema::Harms harms_of_job(const state::Snapshot& snapshot, const schema::Job& job,
                           const schema::JobSubmission& submission) {
  schema::Harms harms = job.stop() ? harms_of_stop(snapshot, job.namespace_(), job.id()) : schema::Harms();
  add_project_harms(snapshot, job, submission, harms);
  add_shared_names(snapshot, job, harms);
  return harms;
}

}  // namespace steppe::server
