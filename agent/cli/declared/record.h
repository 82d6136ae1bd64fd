#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

inline constexpr std::string_view kRecordPrefix = "steppe/folders/";

// What a folder has made (decision 0490). It is kept in the variables steppe/folders/NAME/PAGE of
// Session::record_space. A page has a bounded size, so one more object costs one small write.
class Record {
 public:
  struct Entry {
    bool is_made = false;
    uint64_t create_index = 0;  // 0 until the object was seen, and for a kind that has none
    std::string submitted = {};  // the digest of an object that runs once, or the mark of set_pruned()

    bool operator==(const Entry&) const = default;
  };

  // The folders that were applied to the cluster.
  static io::Task<Result<std::set<std::string>>> folder_names(Session& session);
  // The other namespaces that have a record of this name, as far as the token sees.
  static io::Task<std::set<std::string>> other_spaces(Session& session, std::string folder);
  // The record of the name "" is empty, and is never stored.
  static io::Task<Result<Record>> load(Session& session, std::string folder);

  const std::map<Key, Entry>& entries() const { return entries_; }
  Entry entry(const Key& key) const;
  // An empty entry is erased.
  void set(const Key& key, const Entry& entry);

  // For an object that outlasts its removal, as a stopped job does. The mark ends when somebody writes it.
  void set_pruned(const Key& key, const Object& remains);
  bool is_pruned(const Key& key, const Object& live) const;

  // The request that save() makes.
  Call write_call() const;
  // Writes the changed pages. kExists if somebody else has written one meanwhile.
  io::Task<Result<>> save(Context& context);

 private:
  struct Page {
    std::set<Key> keys;
    size_t bytes = 0;
    uint64_t modify_index = 0;
  };

  std::string route_of(uint64_t page) const;
  io::Task<Result<>> load_page(Context& context, uint64_t number);
  void place(const Key& key, uint64_t page);

  std::string folder_;
  std::string space_;
  std::map<Key, Entry> entries_;
  std::map<Key, uint64_t> page_of_;
  std::map<uint64_t, Page> pages_;
  std::set<uint64_t> changed_;
  uint64_t first_with_room_ = 0;
};

}  // namespace steppe::cli::declared
