#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace steppe::state {

// The item table holds rows of a kind and an id, whose value only the servers' code reads. tables/tables.h declares the
// kinds and gives each its type.

// No kind holds a zero byte, and no id is empty: a kind's own row, which has its last change's index, stands before them.
inline std::string item_key(std::string_view kind, std::string_view id) {
  std::string key;
  key.reserve(kind.size() + 1 + id.size());
  return key.append(kind).append(1, '\0').append(id);
}
inline std::string_view kind_of_item(std::string_view key) { return key.substr(0, key.find('\0')); }

struct ItemRow;

// A row as readers see it. Valid as long as the snapshot that gave it.
class ItemView {
 public:
  explicit ItemView(const ItemRow& row) : row_(&row) {}
  std::string_view id() const;
  const std::string& value() const;
  uint64_t create_index() const;
  uint64_t modify_index() const;

 private:
  const ItemRow* row_;
};

}  // namespace steppe::state
