#include "agent/server/services/session_clocks.h"

#include "agent/server/core/duty_list.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/services/session_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

MonoTime SessionClocks::end_of(const schema::KvSession& session) const {
  if (session.ended()) return core_.loop.now();

  const Duration ttl = ttl_of_session(session);
  return ttl == Duration::zero() ? io::Deadline().at : core_.loop.now() + 2 * ttl;
}

void SessionClocks::follow(const state::Snapshot& snapshot, std::string_view kind, const std::string& id) {
  if (kind == tables::kSessions) {
    if (const auto session = stored_session(snapshot, id)) sessions_[id] = {*session, end_of(*session)};
    else sessions_.erase(id);
    return;
  }

  if (const auto delay = tables::kLockDelays.find(snapshot, id))
    lock_delays_[id] = core_.loop.now() + Duration(delay->delay_ns());
  else lock_delays_.erase(id);
}

void SessionClocks::start() {
  sessions_.clear();
  lock_delays_.clear();

  const state::Snapshot snapshot = core_.store.snapshot();
  for (const std::string_view kind : {tables::kSessions.name(), tables::kLockDelays.name()}) {
    state::each_item_below(snapshot, kind, "", [&](const state::ItemView& item) {
      follow(snapshot, kind, std::string(item.id()));
      return true;
    });
  }
  core_.duties.wake(Duty::kSessions);
}

void SessionClocks::applied(const state::Snapshot& after, const state::Outcome& outcome) {
  if (outcome.log_type == schema::LOG_RESTORE) return start();

  for (const state::Change& change : outcome.changes) {
    const std::string_view kind = change.table == state::Table::kItems ? state::kind_of_item(change.key) : "";
    if ((kind == tables::kSessions || kind == tables::kLockDelays) && change.key.size() > kind.size() + 1)
      follow(after, kind, change.key.substr(kind.size() + 1));
  }
}

bool SessionClocks::renew(const std::string& id) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end() || found->second.end <= core_.loop.now()) return false;

  found->second.end = end_of(found->second.session);
  return true;
}

bool SessionClocks::in_lock_delay(const std::string& key) const {
  const auto found = lock_delays_.find(key);
  return found != lock_delays_.end() && found->second > core_.loop.now();
}

void SessionClocks::find_unhealthy(const Changes& changes) {
  if (sessions_.empty()) return;

  const state::Snapshot snapshot = core_.store.snapshot();
  const catalog::Catalog& catalog = catalog_.at(snapshot);
  const MonoTime now = core_.loop.now();
  for (auto& [id, timed] : sessions_) {
    // A session's checks are all on its node.
    const NodeId node = NodeId::parse(timed.session.node_id()).value_or(NodeId());
    const bool has_changed = changes.nodes.contains(node) || changes.keys(tables::kSessions).contains(id);
    if (timed.end <= now || !has_changed) continue;

    const Result<> health = check_session_health(timed.session, snapshot, catalog);
    if (health.ok()) continue;

    core_.log.info("a session is unhealthy", {{"session", id}, {"why", health.error()}});
    timed.end = now;
  }
}

io::Task<endpoint::Outcome<>> SessionClocks::end_sessions(std::stop_token stop) {
  std::vector<std::string> due;
  for (const auto& [id, timed] : sessions_) {
    if (timed.end <= core_.loop.now()) due.push_back(id);
  }

  endpoint::Outcome<> all;
  for (const std::string& id : due) {
    if (stop.stop_requested()) break;
    const auto end = [&](KeyDraft& draft) -> endpoint::Outcome<> {
      // A restored snapshot may have started its clock anew.
      const auto found = sessions_.find(id);
      if (found != sessions_.end() && found->second.end <= core_.loop.now()) STEPPE_TRY_VOID(end_session(id, draft));
      return {};
    };
    const auto done = co_await commits_.commit(end, {.stop = stop});
    if (!done.ok()) all = done.error();
    else if (!sessions_.contains(id)) core_.log.info("a session has expired", {{"session", id}});
  }
  co_return all;
}

io::Task<endpoint::Outcome<>> SessionClocks::end_lock_delays(std::stop_token stop) {
  const auto erase = [this](KeyDraft& draft) -> endpoint::Outcome<> {
    size_t erased = 0;
    for (const auto& [key, end] : lock_delays_) {
      if (end > core_.loop.now() || !draft.rows().item(tables::kLockDelays, key)) continue;
      draft.erase_row(tables::kLockDelays, key);
      if (++erased == KeyDraft::kMostKeys) break;
    }
    return {};
  };
  if (!lock_delays_.empty()) STEPPE_CO_TRY_VOID(co_await commits_.commit(erase, {.stop = std::move(stop)}));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> SessionClocks::end_due(DutyPass& pass) {
  find_unhealthy(pass.changes);
  const endpoint::Outcome<> sessions_ended = co_await end_sessions(pass.stop);
  STEPPE_CO_TRY_VOID(co_await end_lock_delays(pass.stop));

  for (const auto& [id, timed] : sessions_) pass.again_at(timed.end);
  for (const auto& [key, end] : lock_delays_) pass.again_at(end);
  co_return sessions_ended;
}

}  // namespace steppe::server
