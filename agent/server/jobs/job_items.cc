#include "agent/server/jobs/job_items.h"

#include <algorithm>
#include <format>

#include "agent/fleets/fleet.h"
#include "agent/model/update_kind.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/state/items.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;
using endpoint::rpc_error;
using state::Snapshot;

namespace {

constexpr int kMostEvents = 20;  // of a group
constexpr int kMostTags = 100;   // of a job
constexpr int kTries = 5;        // for an item that others change at the same time

// The item of a job, if it is of this job and not of an earlier one of the name.
template <class T>
T read_job_item(const Snapshot& snapshot, const state::ItemTable<T>& table, const state::JobView& job) {
  T item = table.find_or_new(snapshot, state::job_key(job.ns(), job.id())).row;
  if (item.job_create_index() != job.create_index()) item.Clear();
  item.set_job_create_index(job.create_index());
  return item;
}

// Reads the job's item, lets `change` alter it, and stores it unless somebody else was faster; then once more.
template <class T, class Change>
io::Task<Outcome<uint64_t>> change_job_item(Core& core, const state::ItemTable<T>& table, std::string ns,
                                            std::string job_id, Change change) {
  for (int i = 0; i < kTries; ++i) {
    ItemBatch batch;
    {
      const Snapshot snapshot = core.store.snapshot();
      const auto job = snapshot.job(ns, job_id);
      if (!job) co_return endpoint::not_found("job");
      T item = read_job_item(snapshot, table, *job);
      STEPPE_CO_TRY_VOID(change(snapshot, *job, item));
      const std::string id = state::job_key(ns, job_id);
      batch.put(table, id, item).if_index(table.row_index(snapshot, id));
    }
    const Outcome<uint64_t> done = co_await batch.commit(core);
    if (done.ok()) co_return *done;
    if (i + 1 == kTries) co_return done.error();
  }
  co_return rpc_error("");
}

const schema::Job* find_version(const schema::JobTags& tags, uint64_t version) {
  const auto found = std::ranges::find(tags.versions(), version, &schema::Job::version);
  return found == tags.versions().end() ? nullptr : &*found;
}

template <class Drop>
void drop_versions(schema::JobTags& tags, Drop drop) {
  auto& versions = *tags.mutable_versions();
  versions.erase(std::remove_if(versions.begin(), versions.end(), drop), versions.end());
}

}  // namespace

io::Task<Outcome<>> note_scaling(Core& core, std::string ns, std::string job_id, std::string group,
                                 schema::ScalingEvent event) {
  const auto add = [&](const Snapshot&, const state::JobView&, schema::JobScalingEvents& events) -> Outcome<> {
    schema::ScalingEventList& list = (*events.mutable_groups())[group];
    schema::ScalingEventList newer;
    *newer.add_items() = event;
    for (int i = 0; i < std::min(list.items_size(), kMostEvents - 1); ++i) *newer.add_items() = list.items(i);
    list = std::move(newer);
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await change_job_item(core, tables::kJobScalingEvents, std::move(ns), std::move(job_id), add));
  co_return Outcome<>();
}

schema::JobScalingEvents scaling_events(const Snapshot& snapshot, const state::JobView& job) {
  return read_job_item(snapshot, tables::kJobScalingEvents, job);
}

bool has_tags(const Snapshot& snapshot, const state::JobView& job) {
  return !read_job_item(snapshot, tables::kJobTags, job).versions().empty();
}

std::optional<schema::Job> kept_version(const Snapshot& snapshot, const state::JobView& job, uint64_t version) {
  if (const auto view = snapshot.job_version(job.ns(), job.id(), version)) return view->decode();
  const schema::JobTags tags = read_job_item(snapshot, tables::kJobTags, job);
  const schema::Job* tagged = find_version(tags, version);
  if (tagged != nullptr) return *tagged;

  const auto of_device = tables::kDeviceVersions.find(snapshot, fleets::version_key(job.ns(), job.id(), version));
  return of_device && of_device->create_index() == job.create_index() ? of_device : std::nullopt;
}

std::optional<schema::JobSubmission> job_source(const Snapshot& snapshot, std::string_view ns, std::string_view job_id,
                                                uint64_t version) {
  if (auto own = snapshot.job_submission(ns, job_id, version)) return own;
  const auto view = snapshot.job_version(ns, job_id, version);
  if (!view) return std::nullopt;
  const schema::Job job = view->decode();
  for (const state::JobVersionView& other : snapshot.job_versions(ns, job_id)) {
    schema::Job earlier = other.decode();
    earlier.set_stop(job.stop());
    if (earlier.version() >= version || model::spec_changed(earlier, job)) continue;
    auto source = snapshot.job_submission(ns, job_id, earlier.version());
    if (!source) continue;
    source->set_version(version);
    source->set_job_modify_index(job.job_modify_index());
    return source;
  }
  return std::nullopt;
}

void show_tags(const Snapshot& snapshot, std::initializer_list<schema::Job*> jobs) {
  for (schema::Job* job : jobs) {
    const auto view = snapshot.job(job->namespace_(), job->id());
    if (!view) continue;
    const schema::JobTags tags = read_job_item(snapshot, tables::kJobTags, *view);
    if (const schema::Job* tagged = find_version(tags, job->version()))
      *job->mutable_version_tag() = tagged->version_tag();
  }
}

void add_tagged_versions(const Snapshot& snapshot, std::string_view ns, std::string_view job_id,
                         google::protobuf::RepeatedPtrField<schema::Job>* versions) {
  const auto view = snapshot.job(ns, job_id);
  if (!view) return;
  const schema::JobTags tags = read_job_item(snapshot, tables::kJobTags, *view);
  for (const schema::Job& tagged : tags.versions()) {
    const auto kept = std::ranges::find(*versions, tagged.version(), &schema::Job::version);
    if (kept == versions->end()) *versions->Add() = tagged;
    else *kept->mutable_version_tag() = tagged.version_tag();
  }
  std::ranges::stable_sort(*versions, std::greater(), &schema::Job::version);
}

io::Task<Outcome<>> JobEndpoint::tag(const schema::JobTagRequest& request, const Call& call,
                                     schema::JobTagReply& reply) {
  if (request.latest() && request.version() > 0) {
    co_return rpc_error(std::format("version must be zero when tagging latest, got: {}", request.version()));
  }
  schema::JobVersionTag tag;
  tag.set_name(request.name());
  tag.set_description(request.description());
  tag.set_tagged_time(core_.loop.wall().unix_ns);
  const auto add = [&](const Snapshot& snapshot, const state::JobView& job, schema::JobTags& tags) -> Outcome<> {
    const uint64_t version = request.latest() ? job.version() : request.version();
    for (const schema::Job& one : tags.versions()) {
      if (one.version_tag().name() == request.name() && one.version() != version) {
        return rpc_error(
            std::format("tag \"{}\" already exists on a different version of job \"{}\"", request.name(), job.id()));
      }
    }
    const auto view = snapshot.job_version(job.ns(), job.id(), version);
    const schema::Job* known = find_version(tags, version);
    if (!view && known == nullptr) return rpc_error(std::format("job \"{}\" version {} not found", job.id(), version));
    if (known == nullptr && tags.versions_size() == kMostTags) {
      return rpc_error(
          std::format("job \"{}\" has {} tagged versions, which is the most: take a tag off one", job.id(), kMostTags));
    }
    schema::Job tagged = known != nullptr ? *known : view->decode();
    *tagged.mutable_version_tag() = tag;
    drop_versions(tags, [&](const schema::Job& one) { return one.version() == version; });
    *tags.add_versions() = std::move(tagged);
    return {};
  };
  STEPPE_CO_TRY(const uint64_t index,
                co_await change_job_item(core_, tables::kJobTags, call.space(), request.job_id(), add));
  reply.set_name(tag.name());
  reply.set_description(tag.description());
  reply.set_tagged_time(tag.tagged_time());
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::untag(const schema::JobTagRequest& request, const Call& call,
                                       schema::JobTagReply& reply) {
  const auto remove = [&](const Snapshot&, const state::JobView& job, schema::JobTags& tags) -> Outcome<> {
    const int before = tags.versions_size();
    drop_versions(tags, [&](const schema::Job& one) { return one.version_tag().name() == request.name(); });
    if (tags.versions_size() < before) return {};
    return rpc_error(std::format("tag \"{}\" not found on job \"{}\"", request.name(), job.id()));
  };
  STEPPE_CO_TRY(const uint64_t index,
                co_await change_job_item(core_, tables::kJobTags, call.space(), request.job_id(), remove));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

}  // namespace steppe::server
