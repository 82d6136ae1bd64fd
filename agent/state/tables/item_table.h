#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/state/snapshot.h"
#include "agent/state/tables/item_kind.h"

// Typed access to the rows of one kind of item. Pure, and for any thread.
//
// One rule holds for a damaged row, which is one that does not decode: nothing of its content is used. Lookups and
// lists skip it. It keeps its id and its index, so it is not created anew by mistake, and it can be replaced or erased.
// The leader's sweeper logs it.
namespace steppe::schema {
class ACLToken;
}

namespace steppe::state {

// The modify index that a row must still have when a write is applied. 0 stands for no row, and nothing for any state.
using ReadAt = std::optional<uint64_t>;

// For code that handles all tables alike. Requires that tables.h declares `kind`.
schema::ItemWrite encoded_put(std::string_view kind, std::string_view id, std::string value, ReadAt read_at = {});
schema::ItemWrite item_erase(std::string_view kind, std::string_view id, ReadAt read_at = {});

// Returns the part of a sealed row that is not encrypted, or nothing if the row is damaged.
std::optional<std::string> clear_part(const ItemView& item);

// Visits the rows whose ids begin with `prefix`, undecoded, until `visit` returns false.
void each_item_below(const Snapshot& snapshot, std::string_view kind, std::string_view prefix,
                     const std::function<bool(const ItemView&)>& visit);

// A row that was read in order to change it. ItemBatch::update() fails if it has changed since.
template <class Row>
struct Stored {
  std::string_view table;
  std::string id;
  Row row;
  uint64_t index = 0;  // 0: it is new
};

// `Row` is a message, or std::string for plain bytes. Of a sealed table it is the part that is not encrypted.
template <class Row, Storage kStorage = Storage::kPlain>
class ItemTable {
 public:
  constexpr ItemTable(std::string_view name, std::string_view title, Holds holds, RowEnd end, OnRestore restore)
      : kind_{name, title, holds, end, restore, kStorage} {}

  constexpr const ItemKind& kind() const { return kind_; }
  constexpr std::string_view name() const { return kind_.name; }
  // Blocking queries, indexes and erasures need only the name.
  constexpr operator std::string_view() const { return kind_.name; }

  // For a table in which the id decides a row's type.
  template <class Other>
  constexpr ItemTable<Other> as() const {
    return {kind_.name, kind_.title, kind_.holds, kind_.end, kind_.restore};
  }

  // A message that has fields for its indexes gets them from the item.
  static std::optional<Row> decode(const ItemView& item) {
    std::optional<Row> row(std::in_place);
    if (!decode_into(item, *row)) row.reset();
    return row;
  }

  // For answers that show a row whose id is known, so that its owner can also see and delete a damaged one.
  static Row decode_or_blank(const ItemView& item) {
    Row row;
    decode_into(item, row);
    return row;
  }

  std::optional<Row> find(const Snapshot& snapshot, std::string_view id) const {
    const std::optional<ItemView> item = snapshot.item(name(), id);
    return item ? decode(*item) : std::nullopt;
  }

  // Like find(), into a message that exists already.
  bool read(const Snapshot& snapshot, std::string_view id, Row& into) const {
    const std::optional<ItemView> item = snapshot.item(name(), id);
    return item && decode_into(*item, into);
  }

  Stored<Row> find_or_new(const Snapshot& snapshot, std::string_view id) const {
    return {name(), std::string(id), find(snapshot, id).value_or(Row()), row_index(snapshot, id)};
  }

  // Returns 0 if there is no such row.
  uint64_t row_index(const Snapshot& snapshot, std::string_view id) const {
    const std::optional<ItemView> item = snapshot.item(name(), id);
    return item ? item->modify_index() : 0;
  }

  // Calls visit(item, row) in the order of the ids that begin with `prefix`. It may move from the row.
  template <class Visit>
  void each(const Snapshot& snapshot, std::string_view prefix, Visit visit) const {
    each_item_below(snapshot, name(), prefix, [&](const ItemView& item) {
      if (std::optional<Row> row = decode(item)) visit(item, *row);
      return true;
    });
  }

  std::vector<Row> list(const Snapshot& snapshot, std::string_view prefix = {}) const {
    std::vector<Row> rows;
    each(snapshot, prefix, [&](const ItemView&, Row& row) { rows.push_back(std::move(row)); });
    return rows;
  }

  // Rows of sealed tables are made by Keyring::seal_item().
  schema::ItemWrite put(std::string_view id, const Row& row, ReadAt read_at = {}) const
    requires(kStorage == Storage::kPlain)
  {
    if constexpr (std::is_same_v<Row, std::string>) return encoded_put(name(), id, row, read_at);
    else return encoded_put(name(), id, row.SerializeAsString(), read_at);
  }

  schema::ItemWrite erase(std::string_view id, ReadAt read_at = {}) const { return item_erase(name(), id, read_at); }

 protected:
  constexpr explicit ItemTable(const ItemKind& kind) : kind_(kind) {}

 private:
  static bool parse(const std::string& bytes, Row& row) {
    if constexpr (std::is_same_v<Row, std::string>) {
      row = bytes;
      return true;
    } else {
      return row.ParseFromString(bytes);
    }
  }

  static bool decode_into(const ItemView& item, Row& row) {
    bool intact = false;
    if constexpr (kStorage == Storage::kPlain) {
      intact = parse(item.value(), row);
    } else {
      const std::optional<std::string> clear = clear_part(item);
      intact = clear && parse(*clear, row);
    }
    if (!intact) row = Row();

    // A token's accessor is stored only as the id of its row.
    if constexpr (std::is_same_v<Row, schema::ACLToken>) row.set_accessor_id(std::string(item.id()));
    if constexpr (requires { row.modify_index(); }) {
      row.set_create_index(item.create_index());
      row.set_modify_index(item.modify_index());
    }
    return intact;
  }

  ItemKind kind_;
};

// A table whose rows belong to jobs or nodes. `Key` is one of the types of row_keys.h.
template <class Key, class Row>
class KeyedTable : public ItemTable<Row> {
 public:
  constexpr KeyedTable(std::string_view name, std::string_view title, Holds holds, RowEnd end, OnRestore restore)
      : ItemTable<Row>(ItemKind{name, title, holds, end, restore, Storage::kPlain, &Key::owners}) {}
};

template <class Row>
using SealedTable = ItemTable<Row, Storage::kSealed>;

}  // namespace steppe::state
