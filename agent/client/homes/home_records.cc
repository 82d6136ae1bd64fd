#include "agent/client/homes/home_records.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <set>

#include "agent/client/homes/home_file.h"
#include "agent/client/homes/mounted_paths.h"
#include "agent/volumes/homes.h"
#include "init/io/backoff.h"
#include "init/io/posix_disk.h"

namespace steppe::client {
namespace {

constexpr Duration kDiskLookLimit = std::chrono::seconds(3);
constexpr size_t kMaxRememberedShares = 1000;

schema::Home blank_record(const schema::Allocation& alloc) {
  schema::Home record;
  record.set_namespace_(alloc.namespace_());
  record.set_job_id(alloc.job_id());
  record.set_task_group(alloc.task_group());
  record.set_name(alloc.name());
  record.add_copies();
  return record;
}

bool is_place(const schema::HomeData& data, const schema::HomeData& place) {
  return data.kind() == place.kind() && data.name() == place.name();
}

const schema::HomeData* find_place(const schema::HomeCopy& copy, const schema::HomeData& place) {
  const auto found = std::ranges::find_if(copy.data(), [&](const auto& data) { return is_place(data, place); });
  return found == copy.data().end() ? nullptr : &*found;
}

void erase_places(schema::HomeCopy& copy, const std::vector<schema::HomeData>& places) {
  const auto is_among = [&](const schema::HomeData& data) {
    return std::ranges::any_of(places, [&](const schema::HomeData& place) { return is_place(data, place); });
  };
  auto& data = *copy.mutable_data();
  data.erase(std::remove_if(data.begin(), data.end(), is_among), data.end());
}

// A missing host path or configured volume may be on a disk that is not mounted. A named volume in use may have vanished:
// the owner's removal clears `held_files`.
bool ends_with_its_files(const schema::HomeCopy& copy, const schema::HomeData& data) {
  if (!data.fault().empty() && !copy.released()) return false;
  const bool is_missed = data.held_files() && data.moved_to().empty() && copy.newer_on().empty();
  const bool ours = (data.kind() == model::kNamedVolume && !is_missed) || data.kind() == model::kStickyDisk;
  return !data.path().empty() && (ours || !data.volume_id().empty() || copy.released());
}

// (blocks) Data without a mount point is judged by its parent directory.
std::set<std::string> deleted_paths(const std::vector<schema::HomeData>& all) {
  std::set<std::string> deleted, kept;
  for (const schema::HomeData& data : all) {
    const std::filesystem::path path = data.path();
    std::error_code failure;
    const bool is_deleted = data.mount_point().empty() ? !std::filesystem::exists(path, failure) && !failure &&
                                                             std::filesystem::exists(path.parent_path(), failure)
                                                       : is_deleted_from(data.mount_point(), data.path());
    (is_deleted ? deleted : kept).insert(data.path());
  }

  // Two records may have found one path on different disks.
  for (const std::string& path : kept) deleted.erase(path);
  return deleted;
}

}  // namespace

HomeRecords::HomeRecords(const HomeNode& node)
    : node_(node),
      loop_(node.context.loop),
      turn_(loop_, 1),
      changed_(loop_),
      started_(loop_),
      disks_(loop_),
      looks_(loop_) {}

// ---- The file ----

io::Task<void> HomeRecords::load() {
  const auto files = io::open_posix_directory(loop_, node_.context.alloc_root_path, io::DiskCalls::kOnPool);
  if (!files.ok()) co_return;
  const Result<std::string> bytes = co_await io::read_file(**files, kHomeFileName, Bytes{kLargestHomeFile});
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return;

  const Result<schema::HomeFile> file = bytes.ok() ? decode_home_file(*bytes) : bytes.error();
  if (!file.ok()) {
    node_.context.logger.error("the records of this node's data cannot be read; the servers keep what they know",
                               {{"file", kHomeFileName}, {"error", file.error()}});
    co_return;
  }

  saved_ = *bytes;
  shares_.assign(file->shares().begin(), file->shares().end());
  for (const schema::Home& record : file->homes()) records_[volumes::home_key(record)] = record;
  caches_.assign(file->caches().begin(), file->caches().end());

  const bool has_rebooted = !file->boot_id().empty() && file->boot_id() != node_.context.boot_id;
  for (auto& [key, record] : records_) {
    for (schema::HomeData& data : *record.mutable_copies(0)->mutable_data()) {
      // An earlier release has not looked at a path when its task ended.
      if (!file->tracks_use()) data.set_in_use(data.kind() != model::kStickyDisk && !data.path().empty());
      if (has_rebooted) data = data_after_reboot(data);
    }
  }
}

// A full disk keeps no task from starting: the servers have the row, and the next change writes the file again.
io::Task<void> HomeRecords::save() {
  // A record may have come from the servers, which do not know what runs.
  mark_used_data();
  const Result<io::Permits::Held> saving = co_await saving_.take();

  schema::HomeFile file;
  file.set_tracks_use(true);
  file.set_boot_id(node_.context.boot_id);
  file.mutable_caches()->Assign(caches_.begin(), caches_.end());
  for (const auto& [key, record] : records_) *file.add_homes() = record;
  file.mutable_shares()->Assign(shares_.begin(), shares_.end());
  std::string bytes = encode_home_file(file);
  if (bytes == saved_) co_return;

  const auto files = io::open_posix_directory(loop_, node_.context.alloc_root_path, io::DiskCalls::kOnPool);
  Result<> written = files.ok() ? Result<>() : files.error();
  if (files.ok()) written = co_await io::replace_file(**files, kHomeFileName, bytes);

  if (written.ok()) saved_ = std::move(bytes);
  else node_.context.logger.warn("the records of this node's data are not saved", {{"error", written.error()}});
}

// ---- Starts ----

const schema::HomeCopy& HomeRecords::copy_of(const schema::Allocation& alloc) const {
  const auto found = records_.empty() ? records_.end() : records_.find(volumes::home_key(blank_record(alloc)));
  return found == records_.end() ? schema::HomeCopy::default_instance() : found->second.copies(0);
}

bool HomeRecords::is_released(const schema::Allocation& alloc) const { return copy_of(alloc).released(); }

bool HomeRecords::is_superseded(const schema::Allocation& alloc) const {
  const schema::HomeCopy& copy = copy_of(alloc);
  return copy.released() || (!copy.alloc_id().empty() && copy.alloc_id() != alloc.id());
}

bool HomeRecords::holds_sticky_disk(const schema::Allocation& alloc) const {
  const schema::HomeCopy& copy = copy_of(alloc);
  if (copy.released() || !std::ranges::contains(copy.data(), std::string(model::kStickyDisk), &schema::HomeData::kind))
    return false;

  // An allocation may take the disk over and never start.
  const auto took_it_later = [&](const auto& entry) {
    const schema::Allocation& other = entry.second->alloc();
    return other.create_index() > alloc.create_index() && &copy_of(other) == &copy &&
           !other.deployment_status().canary() && model::has_held_disk(*entry.second->status());
  };
  return copy.alloc_id() == alloc.id() || std::ranges::none_of(node_.allocs, took_it_later);
}

const schema::HomeData* HomeRecords::known_data(const schema::Allocation& alloc, const schema::HomeData& place) const {
  const schema::HomeCopy& copy = copy_of(alloc);
  return copy.released() ? nullptr : find_place(copy, place);
}

const schema::HomeData* HomeRecords::known_share(const schema::Allocation& alloc, const schema::HomeData& place) const {
  const auto found = std::ranges::find(shares_, volumes::home_key(blank_record(alloc)), volumes::home_key);
  return found == shares_.end() ? nullptr : find_place(found->copies(0), place);
}

void HomeRecords::ask_for_digests(const schema::Allocation& alloc, std::vector<TaskData>& all) const {
  for (TaskData& data : all) {
    const schema::Home* record = data.of_instance ? nullptr : record_of(alloc.namespace_(), data.place);
    const schema::HomeData* known =
        record != nullptr ? find_place(record->copies(0), data.place) : known_data(alloc, data.place);
    data.digested =
        data.lasting && data.place.kind() == model::kHostPath && (known == nullptr || volumes::is_unchanged(*known));
  }
}

std::vector<schema::HomeData> HomeRecords::faults(const schema::Allocation& alloc, const std::vector<TaskData>& all,
                                                  const std::set<std::string>& emptied) const {
  std::vector<schema::HomeData> found;
  for (const TaskData& now : all) {
    const schema::HomeData* known = known_data(alloc, now.place);
    if (known == nullptr && now.lasting) known = known_share(alloc, now.place);
    if (known == nullptr || (!now.lasting && !now.shared)) continue;

    const bool stays = known->fault() == volumes::kPathEmpty && emptied.contains(now.place.path());
    const std::string fault = stays ? known->fault() : fault_of(*known, now);
    if (fault.empty()) continue;

    schema::HomeData& data = found.emplace_back(*known);
    data.set_fault(fault);
    if (data.path().empty()) data.set_path(now.place.path());
  }
  return found;
}

HomeRecords::Use HomeRecords::use_of(std::shared_ptr<const schema::Allocation> alloc,
                                     const std::vector<TaskData>& all) const {
  // What has changed since the last allocation's end was changed by somebody else.
  const schema::HomeCopy& copy = copy_of(*alloc);
  const bool was_idle = copy.alloc_id() != alloc->id() && !needs_look(volumes::home_key(blank_record(*alloc)), copy);

  Use use{std::move(alloc)};
  bool has_files = false;
  for (const TaskData& now : all) {
    if (now.shared) use.shares.push_back(now.place);
    if (!now.lasting || (!now.probed && known_share(*use.alloc, now.place) != nullptr)) continue;

    const schema::HomeData* known = known_data(*use.alloc, now.place);
    const bool anew = known == nullptr || (was_idle && now.probed && volumes::is_unchanged(*known));
    use.data.push_back(anew ? now.place : continued_data(*known, now));
    use.data.back().set_in_use(now.writable || has_writer(use.data.back()));
    has_files = has_files || now.has_files;
  }
  use.blank = !use.data.empty() && !has_files;
  return use;
}

void HomeRecords::keep_findings(Use& use) const {
  for (schema::HomeData& data : use.data) {
    const schema::HomeData* known = known_data(*use.alloc, data);
    if (known != nullptr && known->held_files() && known->path() == data.path()) data = *known;
  }
}

// A path is either in the instance's record or among its shares.
void HomeRecords::remember_shares(const Use& use) {
  schema::Home shares = blank_record(*use.alloc);
  const auto known = std::ranges::find(shares_, volumes::home_key(shares), volumes::home_key);
  if (known != shares_.end()) {
    shares = std::move(*known);
    shares_.erase(known);
  }

  schema::HomeCopy& copy = *shares.mutable_copies(0);
  erase_places(copy, use.data);
  for (const schema::HomeData& share : use.shares) volumes::put_data(copy, share);
  if (!copy.data().empty()) shares_.push_back(std::move(shares));
  if (shares_.size() > kMaxRememberedShares) shares_.erase(shares_.begin());
}

io::Task<void> HomeRecords::note_shares(Use use, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (!turn.ok()) co_return;

  remember_shares(use);
  const auto found = records_.find(volumes::home_key(blank_record(*use.alloc)));
  if (found == records_.end()) co_return co_await save();

  schema::Home record = found->second;
  erase_places(*record.mutable_copies(0), use.shares);
  co_await keep(record);
}

io::Task<void> HomeRecords::note_faults(Use use, std::stop_token stop) {
  const schema::HomeCopy& copy = copy_of(*use.alloc);
  const auto is_recorded = [&](const schema::HomeData& data) {
    const schema::HomeData* known = find_place(copy, data);
    return known != nullptr && known->fault() == data.fault();
  };
  if (std::ranges::all_of(use.data, is_recorded)) co_return;

  // The record may be replaced by one in which the owner has accepted the loss.
  const uint64_t judged = copy.revision();
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (!turn.ok() || copy_of(*use.alloc).revision() != judged) co_return;

  for (const schema::HomeData& data : use.data) {
    node_.context.logger.error("a path that held a task's data is empty or on another file system",
                               {{"name", use.alloc->name()}, {"path", data.path()}, {"fault", data.fault()}});
  }

  // An instance whose only data is on a share has had no record.
  remember_shares(use);
  if (judged == 0 || copy_of(*use.alloc).released()) co_return co_await note_with_turn(use);
  const schema::Home record = record_with(use);
  co_await keep(record);
}

schema::Home HomeRecords::record_with(const Use& use) const {
  schema::Home record = blank_record(*use.alloc);
  schema::HomeCopy& copy = *record.mutable_copies(0);
  copy = copy_of(*use.alloc);
  copy.set_node_id(node_.context.node->id());
  copy.set_node_name(node_.context.node->name());
  for (const schema::HomeData& data : use.data) volumes::put_data(copy, data);
  return record;
}

io::Task<void> HomeRecords::keep(const schema::Home& record) {
  records_[volumes::home_key(record)] = record;
  settled_.erase(volumes::home_key(record));
  for (auto& [key, other] : records_) {
    if (record.job_id().empty()) break;
    if (!other.job_id().empty() || other.namespace_() != record.namespace_() || other.copies(0).data().empty())
      continue;

    // A volume without a job has found its writer.
    if (find_place(record.copies(0), other.copies(0).data(0)) != nullptr) other.mutable_copies(0)->clear_data();
  }

  co_await save();
  may_rest_.set();
  changed_.set();
  watching_.request_stop();
}

io::Task<void> HomeRecords::note_with_turn(const Use& use) {
  schema::Home record = record_with(use);
  schema::HomeCopy& copy = *record.mutable_copies(0);
  if (use.alloc->create_index() > copy.revision()) {
    copy.set_alloc_id(use.alloc->id());
    copy.set_revision(use.alloc->create_index());
    copy.clear_released();
    copy.clear_accepted();
    copy.clear_moved_to();
    copy.clear_newer_on();
  }
  if (copy.SerializeAsString() != copy_of(*use.alloc).SerializeAsString()) co_await keep(record);
}

io::Task<void> HomeRecords::note(Use use, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (turn.ok()) co_await note_with_turn(use);
  started_.set();
}

io::Task<Result<std::string>> HomeRecords::claim(Use use, std::stop_token stop) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  schema::HomeReportRequest request;
  *request.add_homes() = record_with(use);
  request.set_claimant(use.alloc->id());
  request.set_blank(use.blank);
  request.set_disk_arrived(use.disk_arrived);
  request.set_checks_data(true);

  schema::HomeReportReply reply;
  const Result<> asked = co_await node_.ask(std::move(request), reply, HomeNode::kCallLimit, stop);
  if (!asked.ok() && asked.error().code() != Code::kUnsupported) co_return asked.error();

  if (!asked.ok()) co_await note_with_turn(use);
  else if (reply.homes_size() == 1 && reply.homes(0).copies_size() == 1) co_await keep(reply.homes(0));
  started_.set();
  co_return reply.waiting_for();
}

// ---- Reports ----

io::Task<std::set<std::string>> HomeRecords::drop_deleted(std::stop_token stop) {
  const std::set<std::string> ended = std::exchange(ended_, {});
  std::set<std::string> with_deleted;

  // The driver makes a named volume only when the task starts.
  const auto may_end = [&](const schema::Home& record, const schema::HomeData& data) {
    const schema::HomeCopy& copy = record.copies(0);
    return !node_.context.unfinished(copy.alloc_id()) && !is_mounted(record) &&
           (ends_with_its_files(copy, data) || !data.mount_point().empty());
  };
  std::vector<schema::HomeData> idle;
  for (const auto& [key, record] : records_) {
    for (const schema::HomeData& data : record.copies(0).data()) {
      if (!may_end(record, data)) continue;
      idle.push_back(data);

      // The directory of all named volumes may be on a disk that is not mounted.
      const bool needs_mount = data.kind() == model::kNamedVolume && !record.copies(0).released();
      if (!needs_mount && ends_with_its_files(record.copies(0), data)) idle.back().clear_mount_point();
    }
  }
  if (idle.empty()) co_return with_deleted;

  auto look = [idle]() -> Result<std::set<std::string>> { return deleted_paths(idle); };
  const auto deleted = co_await disks_.run(std::move(look), io::Deadline::in(loop_, kDiskLookLimit, stop));
  if (!deleted.ok() || deleted->empty()) co_return with_deleted;

  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = stop});
  if (!turn.ok()) co_return with_deleted;

  for (auto& [key, record] : records_) {
    schema::HomeCopy& copy = *record.mutable_copies(0);
    const auto is_deleted = [&](const schema::HomeData& data) {
      return may_end(record, data) && deleted->contains(data.path());
    };
    const auto ends = [&](const schema::HomeData& data) {
      return is_deleted(data) && (ends_with_its_files(copy, data) || ended.contains(key));
    };

    auto& data = *copy.mutable_data();
    data.erase(std::remove_if(data.begin(), data.end(), ends), data.end());
    if (std::ranges::any_of(data, is_deleted)) with_deleted.insert(key);
  }
  co_return with_deleted;
}

// False when the servers have had no news for some minutes, when a record has changed here, or when `ended_` has.
io::Task<Result<bool>> HomeRecords::differs(std::set<std::string> with_deleted, std::stop_token stop) {
  schema::HomeWatchRequest request;
  std::vector<std::string> keys;
  for (const auto& [key, record] : records_) {
    if (record.copies(0).data().empty()) co_return true;
    if (with_deleted.contains(key)) request.add_deleted(static_cast<uint32_t>(keys.size()));
    keys.push_back(key);
    *request.add_homes() = record;
  }

  watching_ = std::stop_source();
  const std::stop_callback on_stop(std::move(stop), [this] { watching_.request_stop(); });
  schema::HomeWatchReply reply;
  const Result<> asked = co_await node_.ask(std::move(request), reply, HomeNode::kWatchLimit, watching_.get_token());
  if (!asked.ok() && !watching_.stop_requested()) co_return asked.error();

  for (const uint32_t position : reply.ended()) {
    if (position < keys.size()) ended_.insert(keys[position]);
  }
  co_return reply.differs();
}

io::Task<Result<>> HomeRecords::report(std::stop_token stop) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  schema::HomeReportRequest request;
  for (const auto& [key, record] : records_) *request.add_homes() = record;
  schema::HomeReportReply reply;
  STEPPE_CO_TRY_VOID(co_await node_.ask(std::move(request), reply, HomeNode::kCallLimit, stop));

  std::erase_if(records_, [](const auto& entry) { return entry.second.copies(0).data().empty(); });
  for (const schema::Home& record : reply.homes()) {
    // The servers have another record for the volume of one that comes back without a copy.
    if (record.copies_size() == 1) records_[volumes::home_key(record)] = record;
    else if (record.job_id().empty()) records_.erase(volumes::home_key(record));
  }
  co_await save();
  may_rest_.set();
  co_return Result<>();
}

io::Task<void> HomeRecords::run(std::stop_token stop) {
  io::Scope looking(loop_);
  looking.spawn(keep_looking(stop));
  looking.spawn(keep_noting_rests(stop));
  looking.spawn(keep_finding_volumes(stop));
  co_await keep_in_step(stop);
  co_await looking.join();
}

io::Task<void> HomeRecords::keep_in_step(std::stop_token stop) {
  // The pauses stay below the time that the servers give the nodes after a restore.
  io::Backoff backoff(loop_, node_.context.rng, {std::chrono::milliseconds(200), std::chrono::seconds(3)});
  while (!stop.stop_requested()) {
    changed_.reset();
    if (records_.empty()) {
      (void)co_await changed_.wait({.stop = stop});
      continue;
    }

    std::set<std::string> with_deleted = co_await drop_deleted(stop);
    const Result<bool> differ = co_await differs(std::move(with_deleted), stop);
    Result<> done = differ.ok() ? Result<>() : differ.error();
    if (differ.ok() && *differ) done = co_await report(stop);

    if (done.ok()) backoff.reset();
    else if (backoff.worth_logging() && done.error().code() != Code::kUnsupported)
      node_.context.logger.warn("the servers do not know where this node has data", {{"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
}

}  // namespace steppe::client
