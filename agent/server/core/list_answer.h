#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/listing.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"

// Blocking queries for lists that may be long (decision 0036).
namespace steppe::server {

// The rows in one of the forms that lists have. Whatever a form depends on, beside the row, is part of the runs' names.
endpoint::Listing alloc_stubs(const state::Snapshot& snapshot, std::vector<state::AllocView> allocs,
                              AllocStubParts parts);
endpoint::Listing whole_allocs(const state::Snapshot& snapshot, std::vector<state::AllocView> allocs);
endpoint::Listing job_stubs(const state::Snapshot& snapshot, std::vector<state::JobView> jobs, bool with_meta);
endpoint::Listing node_stubs(const state::Snapshot& snapshot, std::vector<state::NodeView> nodes, bool resources,
                             bool os);

struct ListQuery {
  // Gives index and keys, and refuses a bad request. It fills in nothing: a query that waits holds no list.
  Look look;
  // Chooses the rows, once the wait is over. Any thread.
  std::function<endpoint::Outcome<endpoint::Listing>(const state::Snapshot&)> choose;
  // How many rows choose() may have to visit; null: few.
  size_t (state::Snapshot::*visits)() const = nullptr;
};

// answer() for a reply that is a `meta` and one list. The rows go to the call's listing where it has one, else into the
// reply. What would hold up the loop is done on the pool, for one list at a time.
io::Task<endpoint::Outcome<>> answer_list(Core& core, const schema::QueryOptions& options, const endpoint::Call& call,
                                          endpoint::Message& reply, ListQuery query);

// The highest modify index; the table's where there is no alloc.
uint64_t index_of_allocs(const state::Snapshot& snapshot, const std::vector<state::AllocView>& allocs);

// Whether a call's list shows rows of a namespace: it asked for it, and may.
class ShownSpaces {
 public:
  explicit ShownSpaces(const endpoint::Call& call) : call_(call) {}
  bool contains(std::string_view space);

 private:
  const endpoint::Call& call_;
  std::optional<std::string> last_;  // neighbours are mostly of one namespace
  bool shown_ = false;
};

}  // namespace steppe::server
