#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "agent/state/persist.h"
#include "init/base/result.h"

namespace steppe::schema {
class LogRestore;
}

namespace steppe::state {

struct Root;
class Writer;

// How a saved state takes the place of the cluster's: through the log, so that every server does the same at the same
// entry, whoever dies meanwhile.
//
//   LogItems    items of kind "restore" hold the saved state's slices (packed.h). Nobody reads them yet, and snapshots have
//               them like any other item. Each server puts them together as they come (Staging).
//   LogRestore  what they make is the state from now on. Refused when they are not whole: nothing changes.
//
// Kept from before: who the cluster and its servers are (items "server", and "cluster" of kind "cluster"), and the cluster
// version. Indexes only rise: where the saved state is ahead of the log, as in a new cluster, the state's indexes go on from
// the saved ones, and are ahead of the log's by Root::log_offset from then on.
// With LogRestore.keep_members, the members and join tokens are kept too: what was taken back stays so.

// The id of a slice; they count from 0.
std::string restore_slice_id(std::string_view attempt, uint32_t number);

// The slices of one attempt, read as they come: the entry that makes them the state then has little left to do.
class Staging {
 public:
  // A row of kind "restore" was written. Slices out of order are left to finish().
  void take(std::string_view id, std::string_view value);
  void drop() { reader_.reset(); }
  // The saved state, by the items of `root` where not all was taken: after a start in between, for example.
  Result<std::unique_ptr<Writer>> finish(const Root& root, const schema::LogRestore& command);

 private:
  std::string attempt_;
  uint32_t next_ = 0;
  std::unique_ptr<PersistReader> reader_;  // null: none begun, or a slice could not be read
};

// Makes `restored` the state that comes after `current` with the entry `index`. kUnsupported when a newer cluster saved it.
Result<> succeed(const Root& current, uint64_t index, const schema::LogRestore& command, Writer& restored);

}  // namespace steppe::state
