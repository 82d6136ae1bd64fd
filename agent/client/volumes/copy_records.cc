#include "agent/client/volumes/copy_records.h"

#include <format>

#include "agent/client/volumes/copy_rules.h"
#include "agent/client/volumes/host_tools.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

// A namespace and a name together can be too long for a file's name.
std::string copy_file_name(const std::string& key) { return hex(upgrade::sha256(as_bytes(key))); }

VolumeHold hold_of(const schema::CopyRecord& record) {
  VolumeHold hold{record.move().name(), record.path(), "it is being moved"};
  if (volumes::copy_state_named(record.state()) == volumes::CopyState::kMoved)
    hold.why = std::format("it was moved to node {}, and the copy here is outdated",
                           record.move().target_node_id().substr(0, 8));
  return hold;
}

}  // namespace

io::Task<void> CopyRecords::load() {
  const auto stored = co_await io::run_blocking(node_.loop, [this] { return read_records(directory()); });
  if (!stored.ok()) node_.logger.error("the records of moved volumes cannot be read", {{"error", stored.error()}});

  for (const std::string& bytes : stored.value_or(std::vector<std::string>())) {
    schema::CopyRecord record;
    if (record.ParseFromString(bytes) && !record.path().empty())
      records_[volumes::copy_attribute(record.move())] = record;
    else node_.logger.error("the record of a moved volume is damaged", {{"directory", directory()}});
  }
  if (!records_.empty()) node_.client->refresh_node();
}

void CopyRecords::describe(schema::Node& node) const {
  auto& attributes = *node.mutable_attributes();
  for (auto at = attributes.begin(); at != attributes.end();)
    at = at->first.starts_with(volumes::kCopyAttributes) ? attributes.erase(at) : std::next(at);

  attributes[volumes::kRecordsMovesAttribute] = "true";
  for (const auto& [key, record] : records_) attributes[key] = record.state() + " " + record.move().id();
}

io::Task<Result<>> CopyRecords::store(schema::CopyRecord record) {
  const std::string key = volumes::copy_attribute(record.move());
  const auto write = [&] { return write_record(directory(), copy_file_name(key), record.SerializeAsString()); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(node_.loop, write));

  records_[key] = std::move(record);
  node_.client->refresh_node();
  co_return Result<>();
}

// A removal is not synced, so the record is made harmless first.
io::Task<Result<>> CopyRecords::forget(std::string key) {
  if (!records_.contains(key)) co_return Result<>();
  schema::CopyRecord harmless = records_.at(key);
  harmless.set_state(volumes::name_of(volumes::CopyState::kLive));
  STEPPE_CO_TRY_VOID(co_await store(std::move(harmless)));

  records_.erase(key);
  node_.client->refresh_node();
  co_return co_await io::run_blocking(node_.loop, [&] { return remove_record(directory(), copy_file_name(key)); });
}

CopyRecords::Reservation CopyRecords::reserve(const schema::CopyRecord& record) {
  std::erase_if(reserved_, [](const auto& one) { return one.expired(); });
  Reservation reservation = std::make_shared<schema::CopyRecord>(record);
  reserved_.push_back(reservation);
  return reservation;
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
