#pragma once

#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "agent/server/keyring/members.h"

namespace steppe::server {

// Finds members by their names and nodes. It is derived from the rows and not stored, since older servers write members
// too. This server's own writes update it, and any other write makes it read all rows again.
class MemberIndex {
 public:
  // Returns the core's index, brought up to date.
  static MemberIndex& of(Core& core);

  std::vector<std::string> find(MemberKey key, std::string_view value) const;

  // Commits `batch`, which changes the members `ids`.
  io::Task<endpoint::Outcome<uint64_t>> commit(Core& core, ItemBatch batch, std::vector<std::string> ids);

 private:
  using Entry = std::tuple<MemberKey, std::string, std::string>;  // key, value, member id
  static std::vector<Entry> entries_of(const StoredMember& member);

  std::set<Entry> entries_;
  uint64_t table_index_ = 0;
  uint64_t restored_index_ = 0;
  bool writing_ = false;
};

}  // namespace steppe::server
