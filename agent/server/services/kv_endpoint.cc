#include "agent/server/services/kv_endpoint.h"

#include <algorithm>

#include "agent/endpoint/denial.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/services/key_operations.h"
#include "agent/services/catalog/key_names.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::VariableAccess;

constexpr Duration kKeyringPause = std::chrono::milliseconds(100);
constexpr size_t kKeysErasedAtOnce = 1000;

Result<> show_pair(Keyring& keyring, const state::ItemView& item, bool keys_only, schema::KvPair& out) {
  if (keys_only) {
    out.set_key(std::string(item.id()));
    return {};
  }
  STEPPE_TRY(out, open_key(keyring, item));
  return {};
}

}  // namespace

void KvEndpoint::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  const uint64_t from = before.item_index(tables::kKeys), to = after.item_index(tables::kKeys);
  if (from == to) return;
  if (outcome.log_type == schema::LOG_RESTORE) return erased_.catch_up(to);

  erased_.advance(from, to);
  for (const state::Change& change : outcome.changes) {
    if (change.table != state::Table::kItems || state::kind_of_item(change.key) != tables::kKeys) continue;
    std::string key = change.key.substr(tables::kKeys.name().size() + 1);
    if (!key.empty() && !after.item(tables::kKeys, key)) erased_.note(std::move(key));
  }
}

uint64_t KvEndpoint::index_of(const state::Snapshot& snapshot, const schema::KvReadRequest& request) {
  erased_.catch_up(snapshot.item_index(tables::kKeys));
  if (!request.recurse()) {
    const auto item = request.key().empty() ? std::nullopt : snapshot.item(tables::kKeys, request.key());
    return item ? item->modify_index() : std::max<uint64_t>(erased_.last_of(request.key()), 1);
  }

  uint64_t index = std::max<uint64_t>(erased_.last_below(request.key()), 1);
  state::each_item_below(snapshot, tables::kKeys, request.key(), [&](const state::ItemView& item) {
    index = std::max(index, item.modify_index());
    return true;
  });
  return index;
}

io::Task<Outcome<>> KvEndpoint::read(const schema::KvReadRequest& asked, const endpoint::Call& call,
                                     schema::KvReadReply& reply) {
  schema::KvReadRequest request = asked;
  request.set_key(
      key_of_url(core_.store.snapshot(), asked.key(), asked.recurse() ? KeyMatch::kPrefix : KeyMatch::kExact));
  if (!request.recurse() && !demand_key(call.identity(), VariableAccess::kRead, request.key()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of_key(VariableAccess::kRead, request.key()));

  std::pair<uint64_t, uint64_t> shown_at;  // the index of the reply, and of the last restore
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kKeys, request.recurse() ? "" : request.key())};
    const uint64_t index =
        std::max(index_of(snapshot, request), request.recurse() ? watch_policies(snapshot, call, keys) : 0);
    const std::pair now{index, snapshot.restored_index()};
    if (std::exchange(shown_at, now) == now) return index;

    reply.clear_pairs();
    if (!request.recurse()) {
      const auto item = request.key().empty() ? std::nullopt : snapshot.item(tables::kKeys, request.key());
      if (item) STEPPE_TRY_VOID(show_pair(*core_.keyring, *item, false, *reply.add_pairs()));
      return index;
    }
    Result<> shown;
    size_t bytes = 0;
    state::each_item_below(snapshot, tables::kKeys, request.key(), [&](const state::ItemView& item) {
      const VariableAccess access = request.keys_only() ? VariableAccess::kList : VariableAccess::kRead;
      if (!allows_key(call.identity(), access, item.id())) {
        note_hidden_key(call.identity(), access, request.key(), item.id());
        return true;
      }
      shown = show_pair(*core_.keyring, item, request.keys_only(), *reply.add_pairs());
      return shown.ok() && (bytes += reply.pairs().rbegin()->ByteSizeLong()) <= kLargestKvReply;
    });
    STEPPE_TRY_VOID(shown);
    if (bytes > kLargestKvReply) return endpoint::too_large("these keys hold more than 7 MiB: ask for a longer prefix");
    return index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> KvEndpoint::erase_tree(const schema::KvWriteRequest& request, const endpoint::Call& call,
                                           schema::KvWriteReply& reply) {
  std::vector<std::string> keys;
  state::each_item_below(core_.store.snapshot(), tables::kKeys, request.key(), [&](const state::ItemView& item) {
    keys.emplace_back(item.id());
    return true;
  });
  const auto allowed = [&](const std::string& key) {
    return allows_key(call.identity(), VariableAccess::kDestroy, key);
  };
  if (!allowed(request.key()) || !std::ranges::all_of(keys, allowed)) {
    call.identity().note_denied(
        {endpoint::Right::Kind::kPrefix, "default", "kv:" + request.key(), VariableAccess::kDestroy});
    co_return endpoint::denied(call.identity(), endpoint::lack_of_key(VariableAccess::kDestroy, request.key() + "*"));
  }

  for (size_t first = 0; first < keys.size(); first += kKeysErasedAtOnce) {
    const auto erase = [&](KeyDraft& draft) {
      for (size_t i = first; i < std::min(keys.size(), first + kKeysErasedAtOnce); ++i) draft.erase(keys[i]);
      return Outcome<>();
    };
    STEPPE_CO_TRY(const uint64_t index, co_await commits_.commit(erase, call.deadline()));
    reply.mutable_meta()->set_index(index);
  }

  // "app/$NAME/" with an empty variable must not erase all of "app/".
  reply.set_done(!keys.empty() || catalog::clean_key(request.key()) == request.key());
  co_return Outcome<>();
}

io::Task<Outcome<>> KvEndpoint::transact(const schema::KvTransactRequest& asked, const endpoint::Call& call,
                                         schema::KvTransactReply& reply) {
  // A new cluster makes its keys in its first moments.
  for (int tries = 0; tries < 50 && !core_.keyring->active(); ++tries) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kKeyringPause, call.deadline().stop));
  }

  schema::KvTransactRequest request = asked;
  for (schema::KvOperation& operation : *request.mutable_operations()) {
    if (request.from_url()) operation.set_key(key_of_url(core_.store.snapshot(), operation.key(), KeyMatch::kExact));
  }

  const auto in_lock_delay = [this](const std::string& key) { return clocks_.in_lock_delay(key); };
  const auto run = [&](KeyDraft& draft) {
    return run_operations(request, {call.identity(), in_lock_delay}, draft, reply);
  };
  STEPPE_CO_TRY(const uint64_t index, co_await commits_.commit(run, call.deadline()));

  reply.mutable_meta()->set_index(index);
  for (schema::TxnResult& result : *reply.mutable_results()) {
    schema::KvPair& pair = *result.mutable_kv();
    if (pair.create_index() == KeyDraft::kPendingIndex) pair.set_create_index(index);
    if (pair.modify_index() == KeyDraft::kPendingIndex) pair.set_modify_index(index);
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> KvEndpoint::write(const schema::KvWriteRequest& request, const endpoint::Call& call,
                                      schema::KvWriteReply& reply) {
  if (request.erase() && request.recurse()) co_return co_await erase_tree(request, call, reply);

  schema::KvTransactRequest transaction;
  transaction.set_from_url(true);
  schema::KvOperation& operation = *transaction.add_operations();
  if (request.erase()) operation.set_verb(request.has_cas() ? "delete-cas" : "delete");
  else operation.set_verb(request.has_cas() ? "cas" : "set");
  operation.set_key(request.key());
  operation.set_value(request.value());
  operation.set_flags(request.flags());
  operation.set_index(request.cas());

  schema::KvTransactReply result;
  STEPPE_CO_TRY_VOID(co_await transact(transaction, call, result));
  *reply.mutable_meta() = result.meta();
  reply.set_done(result.errors().empty());
  co_return Outcome<>();
}

void KvEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kKvRead>(&KvEndpoint::read);
  methods.add<Method::kKvWrite>(&KvEndpoint::write);
  methods.add<Method::kKvTransact>(&KvEndpoint::transact);
}

}  // namespace steppe::server
