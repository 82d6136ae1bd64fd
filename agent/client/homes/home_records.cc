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

schema::Home blank_record(const schema::Allocation& alloc) {
  schema::Home record;
  record.set_namespace_(alloc.namespace_());
  record.set_job_id(alloc.job_id());
  record.set_task_group(alloc.task_group());
  record.set_name(alloc.name());
  record.add_copies();
  return record;
}

// A missing host path or configured volume may be on a disk that is not mounted.
bool ends_with_its_files(const schema::HomeCopy& copy, const schema::HomeData& data) {
  const bool ours = data.kind() == model::kNamedVolume || data.kind() == model::kStickyDisk;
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

// (blocks)
Result<std::vector<schema::Home>> unowned_records(const std::string& root, const std::string& node_id) {
  STEPPE_TRY(const kernel::Beneath volumes, kernel::Beneath::at(root));
  STEPPE_TRY(const auto spaces, volumes.list(""));

  std::vector<schema::Home> records;
  for (const kernel::DirectoryEntry& space : spaces) {
    const auto entries = volumes.list(space.name);
    if (!entries.ok() || space.name.starts_with('.')) continue;

    for (const kernel::DirectoryEntry& entry : *entries) {
      if (entry.name.starts_with('.')) continue;
      schema::Home& record = records.emplace_back();
      record.set_namespace_(space.name);
      record.set_name(std::format("{}@{}", entry.name, node_id));
      record.add_copies()->set_generation(1);

      schema::HomeData& data = *record.mutable_copies(0)->add_data();
      data.set_kind(model::kNamedVolume);
      data.set_name(entry.name);
      data.set_path(std::format("{}/{}/{}", root, space.name, entry.name));
    }
  }
  return records;
}

}  // namespace

HomeRecords::HomeRecords(const HomeNode& node)
    : node_(node), loop_(node.context.loop), turn_(loop_, 1), changed_(loop_), disks_(loop_) {}

// ---- The file ----

io::Task<void> HomeRecords::load() {
  const auto files = io::open_posix_directory(loop_, node_.context.alloc_root_path, io::DiskCalls::kOnPool);
  if (!files.ok()) co_return;
  const Result<std::string> bytes = co_await io::read_file(**files, kHomeFileName, Bytes{kLargestHomeFile});
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return co_await adopt_named_volumes();

  const Result<schema::HomeFile> file = bytes.ok() ? decode_home_file(*bytes) : bytes.error();
  if (!file.ok()) {
    node_.context.logger.error("the records of this node's data cannot be read; the servers keep what they know",
                               {{"file", kHomeFileName}, {"error", file.error()}});
    co_return;
  }

  saved_ = *bytes;
  for (const schema::Home& record : file->homes()) records_[volumes::home_key(record)] = record;
}

io::Task<void> HomeRecords::adopt_named_volumes() {
  if (node_.roots.named_volumes.empty()) co_return;
  auto list = [root = node_.roots.named_volumes, id = node_.context.node->id()] { return unowned_records(root, id); };
  const auto found = co_await disks_.run(std::move(list), io::Deadline::in(loop_, kDiskLookLimit));
  if (!found.ok()) co_return;
  for (const schema::Home& record : *found) records_[volumes::home_key(record)] = record;
}

// A full disk keeps no task from starting: the servers have the row, and the next change writes the file again.
io::Task<void> HomeRecords::save() {
  schema::HomeFile file;
  for (const auto& [key, record] : records_) *file.add_homes() = record;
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
  for (auto& [key, other] : records_) {
    if (!other.job_id().empty() || other.namespace_() != record.namespace_() || other.copies(0).data().empty())
      continue;

    // A named volume from before homes has found its writer.
    const std::string& name = other.copies(0).data(0).name();
    if (std::ranges::contains(record.copies(0).data(), name, &schema::HomeData::name))
      other.mutable_copies(0)->clear_data();
  }

  co_await save();
  changed_.set();
  watching_.request_stop();
}

io::Task<void> HomeRecords::note_with_turn(const Use& use) {
  schema::Home record = record_with(use);
  schema::HomeCopy& copy = *record.mutable_copies(0);
  if (use.alloc->create_index() > copy.generation()) {
    copy.set_alloc_id(use.alloc->id());
    copy.set_generation(use.alloc->create_index());
    copy.clear_released();
    copy.clear_moved_to();
    copy.clear_newer_on();
  }
  if (copy.SerializeAsString() != copy_of(*use.alloc).SerializeAsString()) co_await keep(record);
}

io::Task<void> HomeRecords::note(Use use, std::stop_token stop) {
  const Result<io::Permits::Held> turn = co_await turn_.take({.stop = std::move(stop)});
  if (turn.ok()) co_await note_with_turn(use);
}

io::Task<Result<std::string>> HomeRecords::claim(Use use, std::stop_token stop) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  schema::HomeReportRequest request;
  *request.add_homes() = record_with(use);
  request.set_claimant(use.alloc->id());
  request.set_blank(use.blank);
  request.set_disk_arrived(use.disk_arrived);

  schema::HomeReportReply reply;
  const Result<> asked = co_await node_.ask(std::move(request), reply, HomeNode::kCallLimit, stop);
  if (!asked.ok() && asked.error().code() != Code::kUnsupported) co_return asked.error();

  if (!asked.ok()) co_await note_with_turn(use);
  else if (reply.homes_size() == 1 && reply.homes(0).copies_size() == 1) co_await keep(reply.homes(0));
  co_return reply.waiting_for();
}

// ---- Reports ----

io::Task<std::set<std::string>> HomeRecords::drop_deleted(std::stop_token stop) {
  const std::set<std::string> ended = std::exchange(ended_, {});
  std::set<std::string> with_deleted;

// The driver makes a named volume only when the task starts.
  const auto may_end = [&](const schema::HomeCopy& copy, const schema::HomeData& data) {
    return !node_.context.unfinished(copy.alloc_id()) &&
           (ends_with_its_files(copy, data) || !data.mount_point().empty());
  };
  std::vector<schema::HomeData> idle;
  for (const auto& [key, record] : records_) {
    for (const schema::HomeData& data : record.copies(0).data()) {
      if (!may_end(record.copies(0), data)) continue;
      idle.push_back(data);
      if (ends_with_its_files(record.copies(0), data)) idle.back().clear_mount_point();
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
      return may_end(copy, data) && deleted->contains(data.path());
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
    if (record.copies_size() == 1) records_[volumes::home_key(record)] = record;
  }
  co_await save();
  co_return Result<>();
}

io::Task<void> HomeRecords::run(std::stop_token stop) {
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
