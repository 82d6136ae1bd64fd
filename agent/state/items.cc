#include "agent/state/items.h"

#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/state/built_in_pools.h"
#include "agent/state/entry.h"
#include "agent/state/root.h"
#include "agent/state/snapshot.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"

namespace steppe::state {

std::string_view ItemView::id() const { return std::string_view(row_->key).substr(kind_of_item(row_->key).size() + 1); }
const std::string& ItemView::value() const { return row_->bytes; }
uint64_t ItemView::create_index() const { return row_->create_index; }
uint64_t ItemView::modify_index() const { return row_->modify_index; }

std::optional<ItemView> Snapshot::item(std::string_view kind, std::string_view id) const {
  const ItemRow* row = id.empty() ? nullptr : root_->items.find(item_key(kind, id));
  if (row == nullptr) return std::nullopt;
  return ItemView(*row);
}

uint64_t Snapshot::item_index(std::string_view kind) const {
  const ItemRow* row = root_->items.find(item_key(kind, {}));
  return row == nullptr ? 0 : row->modify_index;
}

void Snapshot::each_item(std::string_view kind, std::string_view from, Order order,
                         const std::function<bool(const ItemView&)>& visit) const {
  const bool forward = order == Order::kForward;
  // Down from the end of the kind: no key of it is above the kind with the next byte behind it.
  const std::string first = !forward && from.empty() ? std::string(kind) + '\1' : item_key(kind, from);
  const auto& keys = root_->items.keys;
  auto cursor = forward ? keys.lower_bound(first) : keys.at_or_before(first);
  for (; cursor.valid() && kind_of_item(cursor.key().text()) == kind; forward ? cursor.next() : cursor.prev()) {
    const ItemView view(*root_->items.at(cursor.value()));
    if (!view.id().empty() && !visit(view)) return;
  }
}

bool Snapshot::holds_user_data() const {
  bool found = job_count() != 0;
  each_node_pool({}, Order::kForward, [&](const schema::NodePool& pool) {
    found = found || !built_in_pool(pool.name());
    return !found;
  });

  // A kind's own row stands before its items, and stays when the last of them is erased.
  const auto& keys = root_->items.keys;
  for (auto cursor = keys.lower_bound(std::string()); !found && cursor.valid();) {
    const std::string kind(kind_of_item(cursor.key().text()));
    const ItemKind* table = tables::find(kind);  // One that a later version has added counts as the users' data.
    if (table == nullptr || table->holds == Holds::kUserData) {
      each_item(kind, {}, Order::kForward, [&](const ItemView&) {
        found = true;
        return false;
      });
    }
    cursor = keys.lower_bound(kind + '\1');
  }
  return found;
}

namespace {

void read_origin(Root& root, const ItemRow& row) {
  const auto origin = tables::kLogOrigin.decode(ItemView(row));
  if (!origin) return;
  root.log_offset = origin->offset();
  root.restored_index = origin->restored_index();
}

void add_to_indexes(Root& root, Reclaimer& reclaimer, const ItemRow& row, uint32_t ordinal) {
  for (const uint64_t hash : index_hashes(kind_of_item(row.key), ItemView(row))) {
    const bool added = root.items_by_key.insert(reclaimer, Posting::of(hash, ordinal));
    STEPPE_ASSERT(added);
  }
}

void remove_from_indexes(Root& root, Reclaimer& reclaimer, const ItemRow& row, uint32_t ordinal) {
  for (const uint64_t hash : index_hashes(kind_of_item(row.key), ItemView(row))) {
    const bool removed = root.items_by_key.erase(reclaimer, Posting::of(hash, ordinal));
    STEPPE_ASSERT(removed);
  }
}

}  // namespace

void Writer::put_item(ItemRow* row) {
  const uint32_t* known = root_.items.keys.find(row->key);
  const uint32_t ordinal = known != nullptr ? *known : item_ordinals_.take();
  row->digest = row->compute_digest();
  if (row->key == item_key(tables::kLogOrigin, "log")) read_origin(root_, *row);
  digest(Table::kItems) += row->digest - (known != nullptr ? root_.items.at(ordinal)->digest : 0);
  if (known != nullptr) remove_from_indexes(root_, reclaimer_, *root_.items.at(ordinal), ordinal);
  add_to_indexes(root_, reclaimer_, *row, ordinal);
  if (known == nullptr) root_.items.keys.insert(reclaimer_, row->key, ordinal);
  root_.items.rows.set(reclaimer_, ordinal, row);
  touch(Table::kItems, Change::Kind::kUpsert, {}, row->key);
}

void Writer::erase_item(const ItemRow& row) {
  const std::string key = row.key;
  const uint32_t ordinal = *root_.items.keys.find(key);
  digest(Table::kItems) -= row.digest;
  remove_from_indexes(root_, reclaimer_, row, ordinal);
  root_.items.keys.erase(reclaimer_, key);
  root_.items.rows.set(reclaimer_, ordinal, nullptr);
  item_ordinals_.give(ordinal);
  touch(Table::kItems, Change::Kind::kDelete, {}, key);
}

namespace {

Result<> check_write(const Root& root, const schema::ItemWrite& write) {
  if (write.kind().empty() || write.kind().contains('\0') || write.id().empty()) {
    return Error(Code::kInvalid, "an item needs a kind and an id");
  }
  const ItemRow* row = root.items.find(item_key(write.kind(), write.id()));
  const uint64_t stored = row == nullptr ? 0 : row->modify_index;
  if (write.has_expected_index() && write.expected_index() != stored) {
    return Error(Code::kExists, std::format("{} \"{}\" has changed: its index is {}, not {}", write.kind(), write.id(),
                                            stored, write.expected_index()));
  }
  return {};
}

}  // namespace

Result<> Entry::run(const schema::LogItems& command) {
  for (const schema::ItemWrite& write : command.writes()) STEPPE_TRY_VOID(check_write(root(), write));
  const auto put = [this](std::string key, const std::string& value) {
    const ItemRow* old = root().items.find(key);
    auto* row = new ItemRow();
    row->create_index = old != nullptr ? old->create_index : index_;
    row->modify_index = index_;
    row->key = std::move(key);
    row->bytes = value;
    writer_.put_item(row);
  };
  for (const schema::ItemWrite& write : command.writes()) {
    const std::string key = item_key(write.kind(), write.id());
    const ItemRow* old = root().items.find(key);
    if (write.erase() && old == nullptr) continue;
    if (write.erase()) {
      writer_.erase_item(*old);
    } else {
      put(key, write.value());
    }
    put(item_key(write.kind(), {}), {});
  }
  return {};
}

}  // namespace steppe::state
