#include "agent/client/volumes/copy_records.h"

#include <cerrno>
#include <format>

#include "agent/client/volumes/copy_rules.h"
#include "agent/client/volumes/host_tools.h"
#include "init/io/path_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

// A namespace and a name together can be too long for a file's name.
std::string copy_file_name(const std::string& key) { return hex(upgrade::sha256(as_bytes(key))); }

// This file holds room for the record that retires a copy on a full disk.
constexpr const char* kRecordReserve = ".reserve";
constexpr Bytes kRecordReserveSize = Bytes::kib(64);

// (blocks)
Result<> keep_record_reserve(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath tree, private_directory(directory));
  if (tree.stat(kRecordReserve).ok()) return {};
  return tree.write(kRecordReserve, as_bytes(std::string(kRecordReserveSize.count, 'x')), 0600);
}

// (blocks) Until a copy retires, its tasks run and would take the room that the reserve gives up.
Result<> write_copy_record(const std::string& directory, const std::string& key, const schema::CopyRecord& record) {
  const std::string name = copy_file_name(key);
  Result<> written = write_record(directory, name, record.SerializeAsString());
  if (written.ok()) (void)keep_record_reserve(directory);  // The next record tries again.
  if (written.ok() || written.error().sys_errno() != ENOSPC) return written;
  if (volumes::copy_state_named(record.state()) != volumes::CopyState::kMoved) return written;

  STEPPE_TRY_VOID(remove_record(directory, kRecordReserve));
  return write_record(directory, name, record.SerializeAsString());
}

bool is_record_of_source(const schema::CopyRecord& record) {
  const volumes::CopyState state = volumes::copy_state_named(record.state());
  return state == volumes::CopyState::kFrozen || state == volumes::CopyState::kMoved;
}

VolumeHold hold_of(const schema::CopyRecord& record) {
  VolumeHold hold{record.move().name(), record.path(), "it is being moved"};
  if (volumes::copy_state_named(record.state()) == volumes::CopyState::kMoved)
    hold.why = std::format("it was moved to node {}, and the copy here is outdated",
                           record.move().target_node_id().substr(0, 8));
  return hold;
}

}  // namespace

io::Task<void> CopyRecords::load() {
  const auto stored = co_await io::run_blocking(node_.loop, [this] {
    (void)keep_record_reserve(directory());  // The disk may be full already.
    return read_records(directory());
  });
  if (!stored.ok()) node_.logger.error("the records of moved volumes cannot be read", {{"error", stored.error()}});

  for (const std::string& bytes : stored.value_or(std::vector<std::string>())) {
    schema::CopyRecord record;
    if (!record.ParseFromString(bytes) || record.path().empty()) {
      node_.logger.error("the record of a moved volume is damaged", {{"directory", directory()}});
      continue;
    }

    // Only the name of its file says which key a record has.
    const std::string namesake = volumes::namesake_copy_attribute(record.move());
    auto look = [path = directory() + "/" + copy_file_name(namesake)] { return io::kind_of_path(path); };
    const io::PathKind kind = co_await io::run_blocking(node_.loop, std::move(look));
    const bool is_namesake = !record.move().named() && kind == io::PathKind::kFile;
    records_[is_namesake ? namesake : volumes::copy_attribute(record.move())] = record;
  }
  if (!records_.empty()) node_.client->refresh_node();
}

std::string CopyRecords::key_of(const schema::VolumeMove& move) const {
  std::string plain = volumes::copy_attribute(move), namesake = volumes::namesake_copy_attribute(move);
  if (move.named()) return plain;
  if (records_.contains(namesake)) return namesake;

  const auto first = records_.find(plain);
  const bool is_taken =
      first != records_.end() && !first->second.move().named() && first->second.move().space() != move.space();
  return is_taken ? namesake : plain;
}

void CopyRecords::describe(schema::Node& node) const {
  auto& attributes = *node.mutable_attributes();
  for (auto at = attributes.begin(); at != attributes.end();)
    at = at->first.starts_with(volumes::kCopyAttributes) ? attributes.erase(at) : std::next(at);

  // UPGRADE-FROM(0.3.0): its servers move all kinds of data only between nodes with these two.
  attributes[volumes::kRecordsMovesAttribute] = "true";
  attributes[volumes::kTransfersAllAttribute] = "true";
  for (const auto& [key, record] : records_) attributes[key] = record.state() + " " + record.move().id();
}

io::Task<Result<>> CopyRecords::store(schema::CopyRecord record) {
  const std::string key = key_of(record.move());
  const Result<> written =
      co_await io::run_blocking(node_.loop, [&] { return write_copy_record(directory(), key, record); });
  if (!written.ok() && !is_record_of_source(record)) co_return written;

  if (written.ok()) unsaved_.erase(key);
  else if (unsaved_.insert(key).second)
    node_.logger.warn("the record of a move is only in memory",
                      {{"volume", record.move().name()}, {"error", written.error()}});

  records_[key] = std::move(record);
  node_.client->refresh_node();
  co_return Result<>();
}

io::Task<void> CopyRecords::save_again(std::string key) {
  if (!unsaved_.contains(key)) co_return;
  const schema::CopyRecord record = records_.at(key);
  const Result<> written =
      co_await io::run_blocking(node_.loop, [&] { return write_copy_record(directory(), key, record); });
  if (written.ok()) unsaved_.erase(key);
}

// A removal is not synced, so the record is made harmless first. A source's record that stays on a failed disk only
// keeps tasks off after a restart, until the leader has settled its move again.
io::Task<Result<>> CopyRecords::forget(std::string key) {
  if (!records_.contains(key)) co_return Result<>();
  const bool of_source = is_record_of_source(records_.at(key));
  schema::CopyRecord harmless = records_.at(key);
  harmless.set_state(volumes::name_of(volumes::CopyState::kLive));
  const Result<> stored = co_await store(std::move(harmless));
  if (!stored.ok() && !of_source) co_return stored;

  records_.erase(key);
  unsaved_.erase(key);
  node_.client->refresh_node();
  const Result<> removed =
      co_await io::run_blocking(node_.loop, [&] { return remove_record(directory(), copy_file_name(key)); });
  co_return of_source ? Result<>() : removed;
}

CopyRecords::Reservation CopyRecords::reserve(const schema::CopyRecord& record) {
  std::erase_if(reserved_, [](const auto& one) { return one.expired(); });
  Reservation reservation = std::make_shared<schema::CopyRecord>(record);
  reserved_.push_back(reservation);
  return reservation;
}

Result<> CopyRecords::check_not_reserved(const std::string& path) const {
  for (const auto& one : reserved_) {
    const Reservation record = one.lock();
    if (record && uses_.overlap(path, record->path()))
      return {Code::kUnavailable, std::format("volume {} is being filled", record->move().name())};
  }
  return {};
}

// A move that has failed deletes its unfinished copy later, and would delete the caller's files with it.
Result<CopyRecords::Reservation> CopyRecords::reserve_to_replace(const std::string& name, const std::string& path) {
  STEPPE_TRY_VOID(check_not_reserved(path));
  for (const auto& [key, record] : records_) {
    if (keeps_tasks_off(record) && uses_.overlap(path, record.path()) && key != retired_copy_at(path))
      return Error(Code::kUnavailable, std::format("volume {}: {}", record.move().name(), hold_of(record).why));
  }

  schema::CopyRecord record;
  record.set_state(volumes::name_of(volumes::CopyState::kIncoming));
  record.set_path(path);
  record.mutable_move()->set_name(name);
  return reserve(record);
}

std::optional<std::string> CopyRecords::retired_copy_at(const std::string& path) const {
  for (const auto& [key, record] : records_) {
    const bool is_retired = volumes::copy_state_named(record.state()) == volumes::CopyState::kMoved;
    if (is_retired && uses_.are_same(path, record.path())) return key;
  }
  return std::nullopt;
}

std::vector<VolumeHold> CopyRecords::holds() const {
  std::vector<VolumeHold> holds;
  for (const auto& [key, record] : records_) {
    if (keeps_tasks_off(record)) holds.push_back(hold_of(record));
  }
  for (const auto& one : reserved_) {
    if (const Reservation record = one.lock()) holds.push_back(hold_of(*record));
  }
  return holds;
}

Result<> CopyRecords::check_not_held(const std::string& path) const {
  for (const VolumeHold& hold : holds()) {
    if (uses_.overlap(path, hold.path)) return {Code::kExists, std::format("volume {}: {}", hold.name, hold.why)};
  }
  return {};
}

}  // namespace steppe::client
