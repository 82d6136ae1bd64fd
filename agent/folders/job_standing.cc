#include "agent/folders/job_standing.h"

#include <algorithm>
#include <format>

#include "agent/compose/changes/written_job.h"
#include "agent/model/canonicalize.h"
#include "agent/model/equality.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::folders {
namespace {

bool has_version(const state::Snapshot& snapshot, const schema::FolderEntry& entry) {
  const auto version = snapshot.job_version(entry.key().namespace_(), entry.key().name(), entry.version());
  return version && spec_of(version->decode()) == entry.spec();
}

bool has_failed_deployment(const state::Snapshot& snapshot, const schema::FolderEntry& entry) {
  const auto is_it = [&](const state::DeploymentView& deployment) {
    return deployment.job_version() == entry.version() && deployment.status() == state::DeploymentStatus::kFailed;
  };
  return std::ranges::any_of(
      snapshot.deployments_by_job(entry.key().namespace_(), entry.key().name(), state::Incarnation::kCurrent), is_it);
}

}  // namespace

std::string spec_of(schema::Job job) {
  model::canonicalize_as_stored(&job);
  for (schema::TaskGroup& group : *job.mutable_task_groups()) group.clear_count();
  return hex(upgrade::sha256(as_bytes(model::encoded(compose::without_server_fields(std::move(job))))));
}

bool has_same_inputs(const schema::FolderEntry& entry, const schema::FolderObject& object) {
  // A migrated entry knows only the digest of the files.
  const bool is_migrated = entry.runs_once() && entry.spec().empty();
  const auto is_same = [&](const auto& input) {
    return object.inputs().contains(input.first) && object.inputs().at(input.first) == input.second;
  };
  return (is_migrated || entry.inputs().size() == object.inputs().size()) && !entry.inputs().empty() &&
         std::ranges::all_of(entry.inputs(), is_same);
}

Standing::Standing(const state::Snapshot& snapshot, const schema::FolderEntry& entry,
                   const schema::FolderObject& object) {
  if (const auto view = snapshot.job(object.key().namespace_(), object.key().name())) {
    stored = view->decode();
    model::canonicalize_as_stored(&*stored);
    spec = spec_of(*stored);
  }

  // The entry says nothing of a job that was purged, and registered again.
  const bool is_namesake = stored && entry.created_at() != 0 && entry.created_at() != stored->create_index();
  if (is_namesake || entry.pruned_at() != 0 || (entry.is_intent() && !has_version(snapshot, entry))) return;

  holds = stored && spec == entry.spec();
  was_submitted = has_same_inputs(entry, object);
  if (!was_submitted || !stored || holds) return;

  const bool is_earlier = std::ranges::contains(entry.earlier_specs(), spec);
  if (is_earlier && !entry.failure().empty()) undone = entry.failure();
  else if (has_failed_deployment(snapshot, entry) && entry.failure().empty())
    undone = std::format("its version {} has failed, and was reverted", entry.version());
  else if (is_earlier) undone = std::format("its version {} was reverted", entry.version());
}

}  // namespace steppe::folders
