// The part of HomeRecords that records the volumes which no service writes to, as homes without a job. It learns of them
// from the tasks that mount them, from imports, and by listing the node's volumes.
#include <algorithm>
#include <format>

#include "agent/client/homes/home_records.h"
#include "agent/client/homes/path_content.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/settings/job_settings.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"

namespace steppe::client {
namespace {

constexpr Duration kVolumeSearchPeriod = std::chrono::seconds(30), kVolumeSearchLimit = std::chrono::seconds(10);
constexpr Duration kFirstSearchDelay = std::chrono::seconds(1);
constexpr size_t kMaxRememberedCaches = 10'000;

struct NamedVolume {
  std::string space, name;
  auto operator<=>(const NamedVolume&) const = default;
};

// (blocks)
Result<std::set<NamedVolume>> list_named_volumes(const std::string& root) {
  std::set<NamedVolume> found;
  const Result<kernel::Beneath> volumes = kernel::Beneath::at(root);
  if (!volumes.ok()) return found;
  STEPPE_TRY(const auto spaces, volumes->list(""));

  for (const kernel::DirectoryEntry& space : spaces) {
    const auto entries = volumes->list(space.name);
    if (!entries.ok() || space.name.starts_with('.')) continue;

    for (const kernel::DirectoryEntry& entry : *entries) {
      if (!entry.name.starts_with('.')) found.insert({space.name, entry.name});
    }
  }
  return found;
}

// (blocks) Returns nothing for a volume that is empty, or a share.
std::optional<TaskData> probe_if_filled(const TaskData& data) {
  if (!holds_files(data.place.path())) return std::nullopt;
  std::vector<TaskData> probed = probe_data({data});
  return probed.empty() || !probed.front().lasting ? std::nullopt : std::optional(std::move(probed.front()));
}

std::string cache_key(std::string_view space, const schema::HomeData& place) {
  return std::format("{}/{}/{}", space, place.kind(), place.name());
}

// The home is on another node by now, or was given up.
bool is_outdated(const schema::HomeCopy& copy) {
  return copy.released() || !copy.newer_on().empty() || !copy.moved_to().empty();
}

const schema::HomeData& data_in(const schema::Home& record, const schema::HomeData& place) {
  return *std::ranges::find_if(record.copies(0).data(), std::bind_front(volumes::is_same_data, place));
}

}  // namespace

const schema::Home* HomeRecords::record_of(std::string_view space, const schema::HomeData& place) const {
  const auto rank = [](const schema::Home& record) {
    return std::tuple(!is_outdated(record.copies(0)), !record.job_id().empty(), record.copies(0).revision());
  };

  const schema::Home* best = nullptr;
  for (const auto& [key, record] : records_) {
    if (record.namespace_() != space || (best != nullptr && rank(record) < rank(*best))) continue;
    if (std::ranges::any_of(record.copies(0).data(), std::bind_front(volumes::is_same_data, place))) best = &record;
  }
  return best;
}

// After a reboot, a task that has yet to start again must still find the record of its volume.
bool HomeRecords::is_mounted(const schema::Home& record) const {
  if (record.users().empty()) return false;
  return std::ranges::any_of(node_.allocs, [&](const auto& entry) {
    const schema::Allocation& alloc = entry.second->alloc();
    const std::string& job_id = alloc.job().parent_id().empty() ? alloc.job_id() : alloc.job().parent_id();
    return !entry.second->finished() && alloc.namespace_() == record.namespace_() &&
           std::ranges::contains(record.users(), job_id, &schema::HomeUser::job_id);
  });
}

// ---- Tasks ----

void HomeRecords::note_mounts(const schema::Allocation& alloc, const std::vector<TaskData>& all) {
  const schema::Job& job = alloc.job();
  schema::HomeUser user;
  user.set_job_id(job.parent_id().empty() ? job.id() : job.parent_id());
  user.set_task_group(alloc.task_group());
  // Each one-off container has a name of its own, so it counts as its service.
  if (model::is_one_off_job(job)) user.set_task_group(std::string(job_settings::kOneOff.of(job.task_groups(0)).text));
  user.set_on_every_node(job.type() == "system" || job.type() == "sysbatch");

  for (const TaskData& data : all) {
    const bool is_cache = !data.lasting && volumes::is_managed_volume(data.place);
    if (!is_cache && (data.of_instance || !data.lasting)) continue;
    mounts_.push_back({alloc.namespace_(), data, user});
    may_find_.set();
  }
}

io::Task<std::vector<schema::HomeData>> HomeRecords::check_mounts(std::shared_ptr<const schema::Allocation> alloc,
                                                                  std::vector<TaskData> all,
                                                                  std::set<std::string> emptied, std::stop_token stop) {
  std::vector<schema::HomeData> faulty;
  for (const TaskData& now : all) {
    const schema::Home* record = now.of_instance ? nullptr : record_of(alloc->namespace_(), now.place);
    if (record == nullptr || is_outdated(record->copies(0)) || (!now.lasting && !now.shared)) continue;

    schema::HomeData known = data_in(*record, now.place);
    const bool stays = known.fault() == volumes::kPathEmpty && emptied.contains(now.place.path());
    const std::string fault = stays ? known.fault() : fault_of(known, now);
    const bool is_recorded = fault == known.fault();
    // An instance finds the faults of its own data. A batch job may be the restore of an empty volume.
    if (fault.empty() || (!record->job_id().empty() && (!is_recorded || fault == volumes::kPathEmpty))) continue;

    known.set_fault(fault);
    faulty.push_back(known);
    if (is_recorded) continue;

    // The record may be replaced by one in which the owner has accepted the loss.
    const std::string key = volumes::home_key(*record);
    const uint64_t judged = record->copies(0).revision();
    const Result<io::Permits::Held> turn = co_await turn_.take({.stop = stop});
    if (!turn.ok() || !records_.contains(key) || records_.at(key).copies(0).revision() != judged) continue;

    schema::Home changed = records_.at(key);
    volumes::put_data(*changed.mutable_copies(0), known);
    co_await keep(changed);
  }
  co_return faulty;
}

// One job's word does not end the record of a volume that another keeps.
io::Task<void> HomeRecords::note_cache(const Mount& mount) {
  const schema::Home* record = record_of(mount.space, mount.data.place);
  const auto is_same_job = [&](const schema::HomeUser& user) { return user.job_id() == mount.user->job_id(); };
  if (record != nullptr && (!record->job_id().empty() || !std::ranges::all_of(record->users(), is_same_job))) co_return;

  const std::string key = cache_key(mount.space, mount.data.place);
  if (!std::ranges::contains(caches_, key)) caches_.push_back(key);
  if (caches_.size() > kMaxRememberedCaches) caches_.erase(caches_.begin());
  if (record == nullptr) co_return co_await save();

  schema::Home ended = *record;
  ended.mutable_copies(0)->clear_data();
  co_await keep(ended);
}

io::Task<void> HomeRecords::note_mount(Mount mount, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (!turn.ok()) co_return;
  if (!mount.data.lasting) co_return co_await note_cache(mount);

  // What is written to an outdated copy begins another history.
  const schema::Home* known = record_of(mount.space, mount.data.place);
  const bool is_written = mount.is_imported || (mount.user && mount.data.writable);
  if (known != nullptr && is_outdated(known->copies(0))) {
    if (!is_written || (!known->job_id().empty() && !known->copies(0).released())) co_return;
    if (known->job_id().empty()) records_.at(volumes::home_key(*known)).mutable_copies(0)->clear_data();
    known = nullptr;
  }

  schema::Home record = known != nullptr ? *known : schema::Home();
  if (known == nullptr) {
    record.set_namespace_(mount.space);
    record.set_name(std::format("{}@{:.8}", mount.data.place.name(), Uuid::random(node_.context.rng).text()));
    record.add_copies()->set_revision(1);
  }

  schema::HomeCopy& copy = *record.mutable_copies(0);
  if (!record.job_id().empty()) {
    if (!mount.is_imported) co_return;
    copy.set_visits(copy.visits() + 1);
    co_return co_await keep(record);
  }

  std::erase(caches_, cache_key(mount.space, mount.data.place));
  schema::HomeData data =
      known == nullptr ? mount.data.place : continued_data(data_in(*known, mount.data.place), mount.data);
  // The task may have ended by now, so a look must follow.
  data.set_in_use(mount.user && mount.data.writable);
  volumes::put_data(copy, data);
  if (mount.user) volumes::add_user(record, *mount.user);
  if (mount.is_imported) {
    copy.set_restored(true);
    copy.set_revision(copy.revision() + 1);
  }

  if (known == nullptr || known->SerializeAsString() != record.SerializeAsString()) co_await keep(record);
  started_.set();
}

io::Task<void> HomeRecords::note_import(std::string space, std::string kind, std::string name, std::stop_token stop) {
  schema::HomeData place;
  place.set_kind(kind.empty() ? model::kHostVolume : std::move(kind));
  place.set_name(std::move(name));
  if (place.kind() == model::kNamedVolume) {
    place.set_path(std::format("{}/{}/{}", node_.roots.named_volumes, space, place.name()));
  } else if (const auto* offer = volumes::find_own_offer(*node_.context.node, space, place.name());
             place.kind() == model::kHostVolume && offer != nullptr) {
    place.set_path(offer->path());
    place.set_volume_id(offer->id());
  } else if (const schema::Home* record = record_of(space, place)) {
    place.set_path(data_in(*record, place).path());
  }
  if (place.path().empty()) co_return;

  auto look = [place]() -> Result<std::vector<TaskData>> { return probe_data({TaskData{.place = place}}); };
  auto probed = co_await finds_.run(std::move(look), io::Deadline::in(loop_, kVolumeSearchLimit, stop));
  const TaskData data = probed.ok() && !probed->empty() ? probed->front() : TaskData{.place = place};
  if (!data.lasting) co_return;
  co_await note_mount({.space = std::move(space), .data = data, .is_imported = true}, stop);

  // keep_in_step() repeats a report that fails.
  (void)co_await report(stop);
}

io::Task<void> HomeRecords::note_removal(std::string space, std::string name, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (!turn.ok()) co_return;

  for (auto& [key, record] : records_) {
    for (schema::HomeData& data : *record.mutable_copies(0)->mutable_data()) {
      if (record.namespace_() == space && data.kind() == model::kNamedVolume && data.name() == name)
        data.clear_held_files();
    }
  }
  co_await save();
  watching_.request_stop();
}

// ---- The node's own search ----

std::vector<HomeRecords::Mount> HomeRecords::unknown_dynamic_volumes() const {
  std::vector<Mount> found;
  for (const auto& [key, offer] : node_.context.node->host_volumes()) {
    if (offer.id().empty() || offer.namespace_().empty()) continue;

    Mount mount{.space = offer.namespace_(), .data = {}};
    mount.data.place.set_kind(model::kHostVolume);
    mount.data.place.set_name(volumes::name_in_key(key));
    mount.data.place.set_volume_id(offer.id());
    mount.data.place.set_path(offer.path());
    if (needs_record(mount)) found.push_back(std::move(mount));
  }
  std::ranges::sort(found, {}, [](const Mount& mount) { return mount.data.place.volume_id(); });
  return found;
}

// A record without a job is renewed if it knows of no files. A project's binds get one only from a task that writes.
bool HomeRecords::needs_record(const Mount& found) const {
  const schema::HomeData& place = found.data.place;
  if (const schema::Home* record = record_of(found.space, place)) {
    const schema::HomeData& known = data_in(*record, place);
    return record->job_id().empty() && !is_outdated(record->copies(0)) && !known.held_files() && !known.in_use() &&
           known.fault().empty();
  }
  if (std::ranges::contains(caches_, cache_key(found.space, place))) return false;
  if (place.kind() != model::kNamedVolume) return true;

  const schema::Node& node = *node_.context.node;
  return !place.name().ends_with(model::tree_volume("")) &&
         !volumes::has_unusable_copy(node, volumes::move_from(node.id(), found.space, place.name(), ""));
}

io::Task<void> HomeRecords::find_volumes(std::stop_token stop) {
  const auto limit = [&] { return io::Deadline::in(loop_, kVolumeSearchLimit, stop); };
  const std::string& root = node_.roots.named_volumes;
  Result<std::set<NamedVolume>> named = std::set<NamedVolume>();
  if (!root.empty()) named = co_await finds_.run(std::bind_front(list_named_volumes, root), limit());
  if (!named.ok()) co_return;

  std::vector<Mount> candidates = unknown_dynamic_volumes();
  for (const NamedVolume& volume : *named) {
    Mount mount{.space = volume.space, .data = {}};
    mount.data.place.set_kind(model::kNamedVolume);
    mount.data.place.set_name(volume.name);
    mount.data.place.set_path(std::format("{}/{}/{}", root, volume.space, volume.name));
    if (needs_record(mount)) candidates.push_back(std::move(mount));
  }

  for (Mount& mount : candidates) {
    auto look = [data = mount.data]() -> Result<std::optional<TaskData>> { return probe_if_filled(data); };
    const auto filled = co_await finds_.run(std::move(look), limit());
    if (!filled.ok() || !filled->has_value() || !needs_record(mount)) continue;
    mount.data = **filled;
    co_await note_mount(std::move(mount), stop);
  }
}

io::Task<void> HomeRecords::keep_finding_volumes(std::stop_token stop) {
  // The tasks that were recovered first say which volumes are caches.
  search_at_ = loop_.now() + kFirstSearchDelay;
  while (!stop.stop_requested()) {
    may_find_.reset();
    for (; !mounts_.empty(); mounts_.pop_front()) co_await note_mount(mounts_.front(), stop);

    if (loop_.now() >= search_at_) {
      search_at_ = loop_.now() + (knows_its_tasks() ? kVolumeSearchPeriod : kFirstSearchDelay);
      if (knows_its_tasks()) co_await find_volumes(stop);
    }
    (void)co_await may_find_.wait({.at = search_at_, .stop = stop});
  }
}

}  // namespace steppe::client
