#include "agent/folders/job_judgement.h"

#include <algorithm>
#include <format>

#include "agent/compose/changes/written_job.h"
#include "agent/folders/job_prospects.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/server/content/rows.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/jobs/job_items.h"

namespace steppe::folders {
namespace {

constexpr int kScalingEventsKept = 20;

// `job redeploy` may have written a digest into the name of an image.
void keep_digest(const schema::Task& stored, schema::Task& task) {
  const std::string pinned = model::image_of(stored), image = model::image_of(task);
  const auto former = stored.meta().find(job_settings::kUnpinnedDigest.key);
  if (image.empty() || image.contains('@') || !pinned.contains('@') || image.starts_with("steppe.internal/")) return;

  schema::Task trial = task;
  model::pin_image(trial, pinned.substr(pinned.find('@') + 1), former == stored.meta().end() ? "" : former->second);
  if (model::image_of(trial) == pinned) task = std::move(trial);
}

void keep_counts_and_digests(const state::Snapshot& snapshot, const schema::FolderEntry& entry,
                             const schema::Job& stored, AdmittedJob& admitted) {
  schema::JobScalingEvents events = server::scaling_events(snapshot, *snapshot.job(stored.namespace_(), stored.id()));
  for (schema::TaskGroup& group : *admitted.job.mutable_task_groups()) {
    const schema::TaskGroup* before = model::find_group(stored, group.name());
    if (before == nullptr) continue;

    for (schema::Task& task : *group.mutable_tasks()) {
      const auto same = std::ranges::find(before->tasks(), task.name(), &schema::Task::name);
      if (same != before->tasks().end()) keep_digest(*same, task);
    }

    const int64_t wanted = group.count(), present = before->count();
    const auto known = entry.counts().find(group.name());
    const auto applied = known == entry.counts().end() ? std::nullopt : std::optional(known->second);
    if (wanted == present || !keeps_scaled_count((*events.mutable_groups())[group.name()], present, wanted, applied))
      continue;

    const schema::ScalingPolicy& limits = group.scaling();
    group.set_count(group.has_scaling() ? std::max(limits.min(), std::min(present, limits.max())) : present);
    admitted.notes.push_back(
        std::format("group \"{}\" stays scaled to {}, and its file says {}", group.name(), group.count(), wanted));
  }
}

bool has_same_counts(const schema::Job& stored, const schema::Job& wanted) {
  return std::ranges::all_of(wanted.task_groups(), [&](const schema::TaskGroup& group) {
    const schema::TaskGroup* before = model::find_group(stored, group.name());
    return before != nullptr && before->count() == group.count();
  });
}

// A snapshot restores a job without its files.
void add_missing_uploads(const state::Snapshot& snapshot, const schema::FolderObject& object,
                         schema::FolderVerdict& verdict) {
  for (const std::string& source : object.brings()) {
    const Result<content::ArtifactName> name = content::ArtifactName::parse(source);
    if (!name.ok()) continue;

    const auto blob = content::find_blob(snapshot, object.key().namespace_(), "", name->digest);
    if (!blob || blob->missing()) verdict.add_details("+ an upload that no server has: " + source);
  }
}

// Only the record knows what an image was built from, and only while the job is the version that it describes.
void add_changed_builds(const schema::FolderEntry& entry, const schema::FolderObject& object, bool holds,
                        schema::FolderVerdict& verdict) {
  const std::map<std::string, std::string> inputs(object.inputs().begin(), object.inputs().end());
  for (const auto& [name, digest] : inputs) {
    const auto known = entry.inputs().find(name);
    const bool is_changed = known != entry.inputs().end() && known->second != digest;
    if (!name.starts_with("build ") || (holds && known != entry.inputs().end() && !is_changed)) continue;

    verdict.add_changed_inputs(name);
    verdict.add_details(std::format("~ {}: {}", name, is_changed ? "its sources have changed" : "it is built anew"));
  }
}

void conclude(schema::FolderVerdict& verdict, const char* state, std::string reason = {}) {
  verdict.set_state(state);
  verdict.set_reason(std::move(reason));
}

}  // namespace

bool keeps_scaled_count(const schema::ScalingEventList& events, int64_t present, int64_t wanted,
                        std::optional<int64_t> applied) {
  // The events are the newest first. They lead back to the last count that a job's file has set.
  int64_t origin = present;
  bool is_scaled = false, is_cut_off = events.items_size() >= kScalingEventsKept, had_wanted = false;
  for (const schema::ScalingEvent& event : events.items()) {
    if (!event.has_count()) continue;
    if (event.count() != origin) {
      is_cut_off = false;
      break;
    }

    origin = event.previous_count();
    is_scaled = true;
    had_wanted = had_wanted || origin == wanted;
  }

  if (applied) return (is_scaled || is_cut_off) && *applied == wanted;
  return had_wanted || is_cut_off;
}

endpoint::Outcome<AdmittedJob> admit_declared(const server::Core& core, const state::Snapshot& snapshot,
                                              const schema::FolderEntry& entry, const schema::FolderObject& object,
                                              const std::optional<schema::Job>& stored) {
  AdmittedJob admitted{.job = object.job()};
  schema::Job& job = admitted.job;
  job.set_namespace_(object.key().namespace_());
  job.set_id(object.key().name());

  // `compose up` purges a project whose type changes, so that is no update.
  const std::string type = job.type().empty() ? "service" : job.type();
  const bool is_purged = stored && job.meta().contains(job_settings::kCompose.key) && stored->type() != type;
  const auto registered = is_purged ? server::RegisteredJob::kPurgedFirst : server::RegisteredJob::kUpdated;
  STEPPE_TRY(server::Admission admission, server::admit_job(core, snapshot, &job, registered));
  job.set_stop(object.starts_stopped() && (!stored || stored->stop()));
  admitted.warnings = std::move(admission.verdict.warnings);

  for (const schema::TaskGroup& group : job.task_groups()) admitted.counts[group.name()] = group.count();
  if (stored) keep_counts_and_digests(snapshot, entry, *stored, admitted);
  return admitted;
}

void judge_job(const Trial& trial, const schema::FolderEntry& entry, const schema::FolderObject& object,
               schema::FolderVerdict& verdict) {
  const Standing standing(trial.snapshot, entry, object);
  const std::optional<schema::Job>& stored = standing.stored;
  const bool is_current = standing.was_submitted && standing.holds;
  const bool has_failed = standing.was_submitted && !entry.failure().empty();
  const bool is_retried = trial.request.retry() && (has_failed || !standing.undone.empty());
  verdict.clear_changed_inputs();
  verdict.set_is_recorded(verdict.is_recorded() && !entry.is_intent() && (is_current || !stored));

  if (!standing.undone.empty() && !is_retried) return conclude(verdict, "failed", standing.undone);
  if (!stored && has_failed && !is_retried) return conclude(verdict, "failed", entry.failure());
  if (!stored && standing.was_submitted && entry.runs_once() && !is_retried) {
    verdict.add_notes("it has run and was collected, and runs again only when its files change");
    return conclude(verdict, "same");
  }

  // What a new rule of the cluster refuses goes on running.
  const endpoint::Outcome<AdmittedJob> admitted = admit_declared(trial.core, trial.snapshot, entry, object, stored);
  if (!admitted.ok() && is_current && !stored->stop()) return conclude(verdict, "same");
  if (!admitted.ok()) return conclude(verdict, "refused", admitted.error().message());

  const schema::Job& job = admitted->job;
  verdict.mutable_notes()->Add(admitted->notes.begin(), admitted->notes.end());
  const bool is_equal = stored && stored->stop() == job.stop() && has_same_counts(*stored, job) &&
                        ((is_current && object.varies()) || spec_of(job) == standing.spec);
  if (has_failed && !is_retried && !is_equal) return conclude(verdict, "failed", entry.failure());

  add_changed_builds(entry, object, standing.holds, verdict);
  if (stored && stored->stop() != job.stop()) verdict.add_details("~ it is stopped, and has no start = false");
  if (is_equal && !job.stop()) add_missing_uploads(trial.snapshot, object, verdict);
  if (is_retried) verdict.add_details("~ it is tried again");
  if (is_equal && verdict.details().empty()) return conclude(verdict, "same");

  if (const auto prospects = add_prospects(trial, object, job, verdict); !prospects.ok())
    return conclude(verdict, "refused", prospects.error().message());
  conclude(verdict, stored ? "changed" : "new");
  verdict.mutable_notes()->Add(admitted->warnings.begin(), admitted->warnings.end());
  *verdict.mutable_after() = compose::without_server_fields(job);
  verdict.mutable_after()->set_stop(job.stop());
  if (!stored) return;

  *verdict.mutable_before() = compose::without_server_fields(*stored);
  verdict.mutable_before()->set_stop(stored->stop());
  if (auto text = server::job_source(trial.snapshot, job.namespace_(), job.id(), stored->version()))
    *verdict.mutable_submission() = *std::move(text);
}

}  // namespace steppe::folders
