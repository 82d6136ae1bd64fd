// Folder.Apply. A job's entry is written before its version, and completed after it. So wherever a leader dies, the
// record has what the folder made, and knows a version that has failed meanwhile.
#include <algorithm>
#include <format>

#include "agent/folders/folder_endpoint.h"
#include "agent/folders/job_judgement.h"
#include "agent/folders/object_rights.h"
#include "agent/folders/record.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/core/version_origin.h"
#include "agent/state/tables/tables.h"

namespace steppe::folders {
namespace {

using endpoint::Outcome;

constexpr int kMaxEarlierSpecs = 8;

// Nomad's API has no status for a conflict.
constexpr const char* kChangedMeanwhile = "it was changed in the cluster since the plan";

// An object that was deleted and made again by somebody else is no longer the folder's.
void note_declared(const schema::FolderRequest& request, const schema::FolderObject& object, uint64_t created_at,
                   schema::FolderEntry& entry) {
  if (entry.created_at() != 0 && entry.created_at() != created_at) entry.set_made(false);
  if (request.adopt()) entry.set_made(true);
  entry.set_created_at(created_at);
  entry.clear_doubted_in();
  entry.clear_pruned_at();
  *entry.mutable_inputs() = object.inputs();
}

// Makes `version` the folder's. What the job was before new inputs is a version that the owner may go back to.
void note_job(const schema::FolderRequest& request, const schema::FolderObject& object, const Standing& standing,
              const AdmittedJob& admitted, const schema::Job& version, schema::FolderEntry& entry) {
  const std::string spec = spec_of(version);
  auto& earlier = *entry.mutable_earlier_specs();
  if (standing.stored && !standing.was_submitted && !std::ranges::contains(earlier, standing.spec))
    earlier.Add(std::string(standing.spec));
  earlier.erase(std::remove(earlier.begin(), earlier.end(), spec), earlier.end());
  earlier.DeleteSubrange(0, std::max(0, earlier.size() - kMaxEarlierSpecs));

  note_declared(request, object, standing.stored ? standing.stored->create_index() : 0, entry);
  if (spec != entry.spec() || object.action() == "submit") {
    entry.clear_failure();
    entry.clear_lacks_files();
  }
  entry.set_spec(spec);
  entry.set_version(version.version());
  *entry.mutable_counts() = admitted.counts;
  entry.set_is_intent(object.action() == "submit");
  entry.set_runs_once(version.type().ends_with("batch") && server::has_own_work(version) && !object.starts_stopped());
  entry.set_is_project(version.meta().contains(job_settings::kCompose.key));
}

// Any thread.
Outcome<> record_object(const server::Core& core, const state::Snapshot& snapshot, const schema::FolderRequest& request,
                        const schema::FolderObject& object, server::ItemBatch& batch) {
  const schema::FolderKey& key = object.key();
  const std::string id = entry_id(request.folder(), key);
  schema::FolderEntry entry = entry_of(snapshot, request.folder(), key);

  if (object.action() == "forget") {
    // The folder that an object has moved to may prune it.
    std::optional<schema::FolderEntry> heir = entry_elsewhere(snapshot, entry);
    if (heir && entry.made() && entry.doubted_in().empty() && heir->created_at() == entry.created_at()) {
      heir->set_made(true);
      batch.put(tables::kFolderEntries, entry_id(heir->folder(), key), *heir);
    }
    if (snapshot.item(tables::kFolderEntries, id)) batch.erase(tables::kFolderEntries, id);
    return {};
  }

  if (object.action() == "create") {
    entry.set_made(true);
    entry.clear_created_at();
  } else if (object.action() == "prune") {
    const auto job = snapshot.job(key.namespace_(), key.name());
    entry.set_pruned_at(job ? job->job_modify_index() : 1);
  } else if (object.action() != "keep") {
    return endpoint::bad_request("Action must be submit, create, keep, prune or forget");
  } else if (key.kind() != "job") {
    note_declared(request, object, object.index(), entry);
  } else {
    // The next plan judges a job that has changed since this one.
    const Standing standing(snapshot, entry, object);
    if (!standing.stored || standing.stored->job_modify_index() != object.index()) return {};

    const Outcome<AdmittedJob> admitted = admit_declared(core, snapshot, entry, object, standing.stored);
    if (!admitted.ok()) return {};
    note_job(request, object, standing, *admitted, *standing.stored, entry);
  }

  batch.put(tables::kFolderEntries, id, entry);
  return {};
}

bool has_pins(const schema::Job& job) {
  return std::ranges::any_of(job.task_groups(), [](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(), [](const schema::Task& task) {
      return task.has_image_pin() || std::ranges::any_of(task.artifacts(), &schema::TaskArtifact::has_model_pin);
    });
  });
}

// Fills in the registration, and makes the entry its intent. Any thread.
Outcome<> prepare_submission(const server::Core& core, const state::Snapshot& snapshot,
                             const schema::FolderRequest& request, const schema::FolderObject& object,
                             schema::FolderEntry& entry, schema::JobRegisterRequest& registration) {
  const Standing standing(snapshot, entry, object);
  const std::optional<schema::Job>& stored = standing.stored;
  if ((stored ? stored->job_modify_index() : 0) != object.index()) return endpoint::rpc_error(kChangedMeanwhile);

  STEPPE_TRY(AdmittedJob admitted, admit_declared(core, snapshot, entry, object, stored));
  if (request.retry() && standing.was_submitted && !entry.failure().empty())
    admitted.job.set_nomad_token_id(server::kTryAgain);
  admitted.job.set_version(stored ? stored->version() + 1 : 0);
  note_job(request, object, standing, admitted, admitted.job, entry);
  if (!stored) entry.set_made(true);

  *registration.mutable_write() = request.write();
  *registration.mutable_job() = std::move(admitted.job);
  *registration.mutable_submission() = object.submission();
  registration.set_enforce_index(true);
  registration.set_job_modify_index(object.index());
  registration.set_keep_images(stored && (has_pins(*stored) || entry.is_project()));
  return {};
}

}  // namespace

FolderEndpoint::Done FolderEndpoint::submit(const Request& request, const schema::FolderObject& object,
                                            const endpoint::Call& call, schema::FolderVerdict& verdict) {
  const schema::FolderKey& key = object.key();
  if (key.kind() != "job" || !object.has_job()) co_return endpoint::bad_request("only a job can be submitted");

  const state::Snapshot snapshot = core_.store.snapshot();
  const std::string id = entry_id(request.folder(), key);
  const auto former = tables::kFolderEntries.find(snapshot, id);
  schema::FolderEntry entry = entry_of(snapshot, request.folder(), key);
  schema::JobRegisterRequest registration;
  auto prepare = [&] { return prepare_submission(core_, snapshot, request, object, entry, registration); };
  STEPPE_CO_TRY_VOID(co_await server::run_by_size(core_, object.ByteSizeLong(), prepare));
  STEPPE_CO_TRY_VOID(co_await server::ItemBatch().put(tables::kFolderEntries, id, entry).commit(core_));

  schema::JobRegisterReply reply;
  const endpoint::Call in_space = call.in_namespace(key.namespace_());
  const Outcome<> registered = co_await jobs_.register_job(registration, in_space, reply);
  const auto job = core_.store.snapshot().job(key.namespace_(), key.name());

  // A registration whose commit has timed out may still take effect, and then needs its intent.
  server::ItemBatch batch;
  if (registered.ok() && job) {
    entry.set_is_intent(false);
    entry.set_created_at(job->create_index());
    if (job->job_modify_index() == reply.job_modify_index()) entry.set_version(job->version());
    batch.put(tables::kFolderEntries, id, entry);
  } else if (!registered.ok() && registered.error().code() != Code::kTimeout) {
    if (former) batch.put(tables::kFolderEntries, id, *former);
    else batch.erase(tables::kFolderEntries, id);
  }

  if (registered.ok() && !request.commit().empty()) {
    const std::string action = std::format("applied from commit {}", request.commit());
    server::note_version(core_, {key.namespace_(), key.name(), reply.job_modify_index(), action, &call.identity()});
  }
  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  if (!registered.ok() && registered.error().message().contains("Enforcing job modify index"))
    co_return endpoint::rpc_error(kChangedMeanwhile);

  verdict.set_index(reply.job_modify_index());
  co_return registered;
}

FolderEndpoint::Done FolderEndpoint::apply(const Request& request, const endpoint::Call& call,
                                           schema::FolderReply& reply) {
  STEPPE_CO_TRY_VOID(co_await begin(request, call));
  for (const schema::FolderObject& object : request.objects()) {
    const std::vector<endpoint::Lack> lacks = lacks_to_write(call.identity(), object.key());
    if (!lacks.empty()) co_return endpoint::denied(call.identity(), lacks);
  }

  server::ItemBatch batch;
  auto record = [&, snapshot = core_.store.snapshot()]() -> Outcome<> {
    for (const schema::FolderObject& object : request.objects()) {
      if (object.action() != "submit") STEPPE_TRY_VOID(record_object(core_, snapshot, request, object, batch));
    }
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await server::run_by_size(core_, request.ByteSizeLong(), std::move(record)));
  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

  // The first refusal ends the request, and is its last verdict.
  for (const schema::FolderObject& object : request.objects()) {
    schema::FolderVerdict& verdict = *reply.add_verdicts();
    *verdict.mutable_key() = object.key();
    verdict.set_state(object.action() == "submit" ? "submitted" : "recorded");
    if (object.action() != "submit") continue;

    const Outcome<> submitted = co_await submit(request, object, call, verdict);
    if (submitted.ok()) continue;
    verdict.set_state("refused");
    verdict.set_reason(submitted.error().message());
    if (schema::HarmRefusal refusal; refusal.ParseFromString(submitted.error().harms()))
      *verdict.mutable_harms() = refusal.harms();
    break;
  }
  co_return Outcome<>();
}

}  // namespace steppe::folders
