#include "agent/server/services/session_rules.h"

#include <format>

#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kShortestSessionTtl = std::chrono::seconds(10), kLongestSessionTtl = std::chrono::hours(24);
constexpr Duration kLongestLockDelay = std::chrono::minutes(1);
constexpr size_t kLargestSession = 4096;
constexpr size_t kLocksInOneEntry = 256, kValueBytesInOneEntry = 1 << 20;

const schema::CheckState* check_in_set(const schema::ServiceSet* set, const std::string& id) {
  if (set == nullptr) return nullptr;

  for (const schema::CheckState& check : set->node_checks()) {
    if (check.id() == id) return &check;
  }
  for (const schema::ServiceInstance& service : set->services()) {
    for (const schema::CheckState& check : service.checks()) {
      if (check.id() == id) return &check;
    }
  }
  return nullptr;
}

// Empty when the node has no such check.
std::string_view status_of_check(const std::string& id, const state::NodeView& node, const state::Snapshot& snapshot,
                                 const catalog::Catalog& catalog) {
  if (id == catalog::kNodeHealthCheck) {
    const bool silent = node.status() == state::NodeStatus::kDown || node.status() == state::NodeStatus::kDisconnected;
    return silent ? catalog::kCritical : catalog::kPassing;
  }

  const std::string own = catalog::node_set_id(node.id().text());
  for (auto at = catalog.sets().lower_bound(own); at != catalog.sets().end() && at->first.starts_with(own); ++at) {
    if (const schema::CheckState* check = check_in_set(&at->second, id)) return check->status();
  }
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (const schema::CheckState* check = check_in_set(catalog.find(alloc.id().text()), id)) return check->status();
  }
  return {};
}

// Returns the bytes of the value that it has written again.
Result<size_t> give_up_key(const schema::KvSession& session, const std::string& key, KeyDraft& draft) {
  // A server of a version without sessions may have written the key since.
  if (const auto held = draft.describe(key); !held || held->session() != session.id()) {
    draft.erase_row(tables::kSessionLocks, session.id() + "/" + key);
    return size_t{0};
  }

  if (session.lock_delay_ns() > 0) {
    schema::LockDelay delay;
    delay.set_delay_ns(std::min(session.lock_delay_ns(), kLongestLockDelay.count()));
    draft.put_row(tables::kLockDelays, key, delay);
  }
  if (session.behavior() == "delete") {
    draft.erase(key);
    return size_t{0};
  }

  STEPPE_TRY(schema::KvPair pair, draft.open(key));
  const size_t bytes = pair.value().size();
  pair.clear_session();
  draft.put(std::move(pair));
  return bytes;
}

}  // namespace

Result<> validate_session(const schema::KvSession& session) {
  if (session.ByteSizeLong() > kLargestSession)
    return {Code::kInvalid, "a session's name and checks take at most 4096 bytes"};
  if (session.behavior() != "release" && session.behavior() != "delete")
    return {Code::kInvalid, std::format("Invalid Behavior setting '{}'", session.behavior())};
  if (session.lock_delay_ns() < 0) return {Code::kInvalid, "LockDelay must not be negative"};
  if (session.ttl().empty()) return {};

  STEPPE_TRY(const Duration ttl, parse_duration(session.ttl()).wrap("Invalid Session TTL"));
  if (ttl == Duration::zero() || (ttl >= kShortestSessionTtl && ttl <= kLongestSessionTtl)) return {};
  return {Code::kInvalid, std::format("Invalid Session TTL '{}', must be between [{}={}]", ttl.count(),
                                      format_duration(kShortestSessionTtl), format_duration(kLongestSessionTtl))};
}

Duration ttl_of_session(const schema::KvSession& session) {
  return parse_duration(session.ttl()).value_or(Duration::zero());
}

Result<> check_session_health(const schema::KvSession& session, const state::Snapshot& snapshot,
                              const catalog::Catalog& catalog) {
  const Result<NodeId> node_id = NodeId::parse(session.node_id());
  const auto node = node_id.ok() ? snapshot.node(*node_id) : std::nullopt;
  if (!node) return {Code::kInvalid, "Missing node registration"};

  const auto require = [&](const std::string& id) -> Result<> {
    const std::string_view status = status_of_check(id, *node, snapshot, catalog);
    if (status.empty()) return {Code::kInvalid, std::format("Missing check '{}' registration", id)};
    if (status == catalog::kCritical) return {Code::kInvalid, std::format("Check '{}' is in critical state", id)};
    return {};
  };
  for (const std::string& id : session.node_checks()) STEPPE_TRY_VOID(require(id));
  for (const schema::SessionServiceCheck& check : session.service_checks()) STEPPE_TRY_VOID(require(check.id()));
  return {};
}

Result<> end_session(const std::string& id, KeyDraft& draft) {
  std::optional<schema::KvSession> session = stored_session(draft.rows(), id);
  if (!session) return {};

  std::vector<std::string> keys;
  state::each_item_below(draft.rows(), tables::kSessionLocks, id + "/", [&](const state::ItemView& item) {
    keys.emplace_back(item.id().substr(id.size() + 1));
    return keys.size() <= kLocksInOneEntry;
  });

  size_t done = 0;
  for (size_t bytes = 0; done < std::min(keys.size(), kLocksInOneEntry) && bytes < kValueBytesInOneEntry; ++done) {
    STEPPE_TRY(const size_t written, give_up_key(*session, keys[done], draft));
    bytes += written;
  }

  session->set_ended(true);
  session->clear_create_index();
  session->clear_modify_index();
  if (done == keys.size()) draft.erase_row(tables::kSessions, id);
  else draft.put_row(tables::kSessions, id, *session);
  return {};
}

}  // namespace steppe::server
