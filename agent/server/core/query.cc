#include "agent/server/core/query.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/edge_watch.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kMaxWait = std::chrono::minutes(5);

using endpoint::Outcome;

Duration wait_of(const schema::QueryOptions& options, endpoint::Method method, Rng& rng) {
  Duration wait(options.max_query_time_ns());
  const bool of_edge_node =
      wait == endpoint::kEdgeWatchTime && (endpoint::is_standing_watch(method) || method == endpoint::Method::kKvRead);
  if (wait <= Duration::zero() || (wait > kMaxWait && !of_edge_node)) wait = kMaxWait;
  return wait + Duration(static_cast<int64_t>(rng.below(static_cast<uint64_t>(wait.count()) / 16 + 1)));
}

}  // namespace

// An asker that was told 0 could not wait for the first change: it would ask again at once. No table changes at index 1,
// which is the first leader's own entry.
void set_meta(const Core& core, uint64_t index, schema::QueryMeta* meta) {
  meta->set_index(std::max<uint64_t>(index, 1));
  meta->set_known_leader(core.leader || core.leader_known);
}

uint64_t watch_policies(const state::Snapshot& snapshot, const endpoint::Call& call, std::vector<state::WatchKey>& keys) {
  if (call.identity().workload() == nullptr) return 0;

  keys.push_back(state::WatchKey::item(tables::kAclPolicies, {}));
  keys.push_back(state::WatchKey::item(tables::kJobGrants, {}));
  return std::max(snapshot.item_index(tables::kAclPolicies), snapshot.item_index(tables::kJobGrants));
}

io::Task<Outcome<>> answer(Core& core, const schema::QueryOptions& options, const endpoint::Call& call, schema::QueryMeta* meta, Look look) {
  const uint64_t after = options.min_query_index();
  io::Deadline deadline = call.deadline();
  if (after > 0) deadline.at = std::min(deadline.at, core.loop.now() + wait_of(options, call.row().method, core.rng));
  io::Event changed(core.loop);
  while (true) {
    std::vector<state::WatchKey> keys;
    uint64_t index = 0;
    {
      // Held for one look only: a blocking query must not keep old rows alive while it waits.
      const state::Snapshot snapshot = core.store.snapshot();
      STEPPE_CO_TRY(index, look(snapshot, keys));
      index = std::max(index, snapshot.restored_index());
    }
    set_meta(core, index, meta);
    if (after == 0 || index > after || keys.empty()) co_return Outcome<>();
    auto token = core.store.watches().wait(std::move(keys), [&changed](uint64_t) { changed.pulse(); });
    if (!token.ok()) co_return endpoint::too_many("too many blocking queries wait");
    ++core.blocking_queries;
    Result<> woken = co_await changed.wait(deadline);
    --core.blocking_queries;
    if (!woken.ok() && woken.error().code() == Code::kTimeout) co_return Outcome<>();
    if (!woken.ok()) co_return std::move(woken).error();
  }
}

Outcome<IdPrefix> IdPrefix::parse(std::string_view text) {
  IdPrefix prefix;
  size_t hyphens = 0;
  for (const char c : text) {
    if (c == '-') {
      ++hyphens;
    } else {
      prefix.hex.push_back(c);
    }
  }
  if (hyphens > 4) return endpoint::bad_request(std::format("UUID should have maximum of 4 \"-\"; got {}", hyphens));
  if (prefix.hex.size() % 2 != 0) return endpoint::bad_request("Input (without hyphens) must be even length");
  auto bytes = unhex(prefix.hex);
  if (!bytes.ok() || bytes->size() > 16) return endpoint::bad_request(std::format("Invalid UUID: {}", text));
  prefix.hex = steppe::hex(as_bytes(*bytes));
  return prefix;
}

bool IdPrefix::matches(const Uuid& id) const {
  return hex.empty() || steppe::hex(ByteView(id.bytes).first(hex.size() / 2)) == hex;
}

Uuid IdPrefix::first() const {
  Uuid id;
  const std::string bytes = unhex(hex).value();
  std::memcpy(id.bytes.data(), bytes.data(), bytes.size());
  return id;
}

Outcome<Uuid> parse_id(std::string_view what, std::string_view text) {
  auto id = Uuid::parse(text);
  if (!id.ok()) {
    const std::string_view why = text.size() == 36 ? "Invalid UUID" : "UUID must be 36 characters";
    return endpoint::bad_request(std::format("{} lookup failed: index error: {}", what, why));
  }
  return *id;
}

}  // namespace steppe::server
