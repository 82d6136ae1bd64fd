#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/failure.h"
#include "agent/state/snapshot.h"
#include "agent/state/watch.h"
#include "init/base/ids.h"
#include "init/io/task.h"

namespace steppe::schema {
class QueryOptions;
class QueryMeta;
}

namespace steppe::server {

struct Core;

// One look at the state: fills the reply from `snapshot`, names what a change of the answer would touch in `keys`, and
// returns the answer's index. Called again for each wake, on a reply that it clears itself.
using Look = std::function<endpoint::Outcome<uint64_t>(const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys)>;

// Runs `look`, and while the request asks for an index above the answer's, waits for a change and looks again, up to the
// request's wait (default and maximum 5 minutes, plus up to a sixteenth at random). `meta` is filled with the answer's index.
// More waits than the state takes is 429.
io::Task<endpoint::Outcome<>> answer(Core& core, const schema::QueryOptions& options, const endpoint::Call& call, schema::QueryMeta* meta, Look look);

// Makes a workload's query end when a policy changes, which may let it see more. Returns the index of the last such
// change, which the answer's index must not be below; 0 for other callers.
uint64_t watch_policies(const state::Snapshot& snapshot, const endpoint::Call& call, std::vector<state::WatchKey>& keys);

// What answer() says of an answer at `index`.
void set_meta(const Core& core, uint64_t index, schema::QueryMeta* meta);

// What a Look does for one row, which is authorised by its own namespace: `show` gets it, its index is the answer's. No row
// is the table's index, and an empty reply.
template <class View, class Show>
endpoint::Outcome<uint64_t> look_at_row(const state::Snapshot& snapshot, const endpoint::Call& call, state::Table table, const std::optional<View>& row, Show show) {
  if (!row) {
    call.absent();
    return snapshot.table_index(table);
  }
  STEPPE_TRY_VOID(call.authorise(row->ns()));
  show(*row);
  return row->modify_index();
}

// A prefix of an id as the API takes it: an even number of hex digits, hyphens anywhere. 500 with the text that programs know.
struct IdPrefix {
  std::string hex;
  static endpoint::Outcome<IdPrefix> parse(std::string_view text);
  bool matches(const Uuid& id) const;
  // Where a list in id order may start.
  Uuid first() const;
};

// The whole id, or 500 "<what> lookup failed: index error: UUID must be 36 characters".
endpoint::Outcome<Uuid> parse_id(std::string_view what, std::string_view text);

}  // namespace steppe::server
