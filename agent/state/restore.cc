#include "agent/state/restore.h"

#include <algorithm>
#include <format>
#include <vector>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/state/items.h"
#include "agent/state/packed.h"
#include "agent/state/root.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"

namespace steppe::state {
namespace {

Result<> feed_slice(PersistReader& reader, std::string_view packed) {
  STEPPE_TRY(const std::string bytes, unpack_slice(packed));
  return reader.feed(as_bytes(bytes));
}

OnRestore restore_rule(std::string_view key) {
  // This row says who the cluster is, and is never another's.
  if (key == item_key(tables::kClusterRecord, "cluster")) return OnRestore::kKept;

  const ItemKind* table = tables::find(kind_of_item(key));
  return table == nullptr ? OnRestore::kRestored : table->restore;
}

ItemRow* copy_of(const ItemRow& row) {
  auto* copy = new ItemRow();
  copy->key = row.key;
  copy->bytes = row.bytes;
  copy->create_index = row.create_index;
  copy->modify_index = row.modify_index;
  return copy;
}

}  // namespace

std::string restore_slice_id(std::string_view attempt, uint32_t number) {
  return std::format("{}/{:08x}", attempt, number);
}

void Staging::take(std::string_view id, std::string_view value) {
  const std::string_view attempt = id.substr(0, id.rfind('/'));
  if (id == restore_slice_id(attempt, 0)) {
    attempt_ = attempt;
    next_ = 0;
    reader_ = std::make_unique<PersistReader>();
  }
  if (reader_ == nullptr || id != restore_slice_id(attempt_, next_)) return;
  ++next_;
  if (!feed_slice(*reader_, value).ok()) drop();
}

Result<std::unique_ptr<Writer>> Staging::finish(const Root& root, const schema::LogRestore& command) {
  std::unique_ptr<PersistReader> reader = std::move(reader_);
  if (reader != nullptr && attempt_ == command.attempt() && next_ == command.pieces()) return reader->finish();
  reader = std::make_unique<PersistReader>();
  for (uint32_t number = 0; number < command.pieces(); ++number) {
    const ItemRow* row = root.items.find(item_key(tables::kRestoreSlices, restore_slice_id(command.attempt(), number)));
    if (row == nullptr) return Error(Code::kNotFound, std::format("slice {} of the saved state is missing", number));
    STEPPE_TRY_VOID(feed_slice(*reader, row->bytes));
  }
  return reader->finish();
}

Result<> succeed(const Root& current, uint64_t index, const schema::LogRestore& command, Writer& restored) {
  Root& root = restored.root();
  if (root.cluster_version > current.cluster_version) {
    return Error(Code::kUnsupported,
                 std::format("it was saved by a cluster of version {}, this one has {}: start newer servers, then "
                             "`operator cluster finalize`",
                             root.cluster_version, current.cluster_version));
  }
  const uint64_t now = std::max(index, root.index + 1);
  const uint64_t offset = current.log_offset + (now - index);
  restored.begin(now, false);
  const auto kept = [&](std::string_view key) {
    const OnRestore rule = restore_rule(key);
    return rule == OnRestore::kKept || (rule == OnRestore::kKeptInOwnCluster && command.keep_members());
  };
  std::vector<const ItemRow*> dropped;
  for (auto at = root.items.keys.first(); at.valid(); at.next()) {
    const std::string_view key = at.key().text();
    if (restore_rule(key) == OnRestore::kDropped || kept(key)) dropped.push_back(root.items.at(at.value()));
  }
  for (const ItemRow* row : dropped) restored.erase_item(*row);
  for (auto at = current.items.keys.first(); at.valid(); at.next()) {
    if (kept(at.key().text())) restored.put_item(copy_of(*current.items.at(at.value())));
  }
  schema::LogOriginRecord origin;
  origin.set_offset(offset);
  origin.set_restored_index(now);
  for (const std::string_view id : {std::string_view("log"), std::string_view()}) {
    auto* row = new ItemRow();
    row->key = item_key(tables::kClusterFacts, id);
    if (!id.empty()) row->bytes = origin.SerializeAsString();
    row->create_index = row->modify_index = now;
    restored.put_item(row);
  }
  restored.take_changes();
  root.cluster_version = current.cluster_version;
  root.table_index.fill(now);
  root.index = now;
  return {};
}

}  // namespace steppe::state
