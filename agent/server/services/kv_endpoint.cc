#include "agent/server/services/kv_endpoint.h"

#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::VariableAccess;

constexpr size_t kLongestKey = 1024, kLargestValue = 512 << 10, kLargestKvReply = 16 << 20;
constexpr int kMostKeysErased = 2000;  // by one log entry
constexpr Duration kKeyringPause = std::chrono::milliseconds(100);

bool allows_key(const endpoint::Call& call, VariableAccess access, std::string_view key) {
  return call.identity().allows_variable(access, "default", std::format("kv:{}", key));
}

void each_key(const state::Snapshot& snapshot, const std::string& prefix,
              const std::function<bool(const state::ItemView&)>& visit) {
  snapshot.each_item(kKvItems, prefix, state::Order::kForward,
                     [&](const state::ItemView& item) { return item.id().starts_with(prefix) && visit(item); });
}

Result<> show_pair(Keyring& keyring, const state::ItemView& item, bool keys_only, schema::KvPair& out) {
  out.set_key(std::string(item.id()));
  out.set_create_index(item.create_index());
  out.set_modify_index(item.modify_index());
  if (keys_only) return {};
  const auto opened = keyring.open_item(kKvItems, item);
  schema::KvRecord record;
  if (!opened.ok() || !record.ParseFromString(opened->shown)) {
    return {Code::kUnavailable,
            std::format("key \"{}\" cannot be decrypted: this server lacks its root key", item.id())};
  }
  out.set_flags(record.flags());
  out.set_value(opened->secret.reveal());
  return {};
}

schema::ItemWrite erasure_of(std::string_view key) {
  schema::ItemWrite write;
  write.set_kind(std::string(kKvItems));
  write.set_id(std::string(key));
  write.set_erase(true);
  return write;
}

}  // namespace

void KvEndpoint::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  const uint64_t from = before.item_index(kKvItems), to = after.item_index(kKvItems);
  if (from == to) return;
  if (outcome.log_type == schema::LOG_RESTORE) return erased_.catch_up(to);

  erased_.advance(from, to);
  for (const state::Change& change : outcome.changes) {
    if (change.table != state::Table::kItems || state::kind_of_item(change.key) != kKvItems) continue;
    std::string key = change.key.substr(kKvItems.size() + 1);
    if (!key.empty() && !after.item(kKvItems, key)) erased_.note(std::move(key));
  }
}

uint64_t KvEndpoint::index_of(const state::Snapshot& snapshot, const schema::KvReadRequest& request) {
  erased_.catch_up(snapshot.item_index(kKvItems));
  if (!request.recurse()) {
    const auto item = request.key().empty() ? std::nullopt : snapshot.item(kKvItems, request.key());
    return item ? item->modify_index() : std::max<uint64_t>(erased_.last_of(request.key()), 1);
  }

  uint64_t index = std::max<uint64_t>(erased_.last_below(request.key()), 1);
  each_key(snapshot, request.key(), [&](const state::ItemView& item) {
    index = std::max(index, item.modify_index());
    return true;
  });
  return index;
}

io::Task<Outcome<>> KvEndpoint::read(const schema::KvReadRequest& request, const endpoint::Call& call,
                                     schema::KvReadReply& reply) {
  if (!request.recurse() && !allows_key(call, VariableAccess::kRead, request.key()))
    co_return endpoint::permission_denied();

  std::pair<uint64_t, uint64_t> shown_at;  // the index of the reply, and of the last restore
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(kKvItems, request.recurse() ? "" : request.key())};
    const uint64_t index = index_of(snapshot, request);
    const std::pair now{index, snapshot.restored_index()};
    if (std::exchange(shown_at, now) == now) return index;

    reply.clear_pairs();
    if (!request.recurse()) {
      const auto item = request.key().empty() ? std::nullopt : snapshot.item(kKvItems, request.key());
      if (item) STEPPE_TRY_VOID(show_pair(*core_.keyring, *item, false, *reply.add_pairs()));
      return index;
    }
    Result<> shown;
    size_t bytes = 0;
    each_key(snapshot, request.key(), [&](const state::ItemView& item) {
      if (!allows_key(call, request.keys_only() ? VariableAccess::kList : VariableAccess::kRead, item.id()))
        return true;
      shown = show_pair(*core_.keyring, item, request.keys_only(), *reply.add_pairs());
      return shown.ok() && (bytes += reply.pairs().rbegin()->ByteSizeLong()) <= kLargestKvReply;
    });
    STEPPE_TRY_VOID(shown);
    if (bytes > kLargestKvReply)
      return endpoint::too_large("these keys hold more than 16 MiB: ask for a longer prefix");
    return index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> KvEndpoint::erase_tree(const schema::KvWriteRequest& request, const endpoint::Call& call,
                                           schema::KvWriteReply& reply) {
  std::vector<schema::LogItems> commands;
  bool allowed = allows_key(call, VariableAccess::kDestroy, request.key());
  each_key(core_.store.snapshot(), request.key(), [&](const state::ItemView& item) {
    if (commands.empty() || commands.back().writes_size() == kMostKeysErased) commands.emplace_back();
    *commands.back().add_writes() = erasure_of(item.id());
    return allowed = allowed && allows_key(call, VariableAccess::kDestroy, item.id());
  });
  if (!allowed) co_return endpoint::permission_denied();
  for (const schema::LogItems& command : commands) {
    STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_ITEMS, command));
    reply.mutable_meta()->set_index(done.index);
  }
  reply.set_done(true);
  co_return Outcome<>();
}

io::Task<Outcome<>> KvEndpoint::write(const schema::KvWriteRequest& request, const endpoint::Call& call,
                                      schema::KvWriteReply& reply) {
  const std::string& key = request.key();
  if (request.erase() && request.recurse()) co_return co_await erase_tree(request, call, reply);
  if (!allows_key(call, request.erase() ? VariableAccess::kDestroy : VariableAccess::kWrite, key)) {
    co_return endpoint::permission_denied();
  }
  if (key.empty()) co_return endpoint::bad_request("Missing key name");
  if (key.size() > kLongestKey || key.contains('\0'))
    co_return endpoint::bad_request("a key has at most 1024 bytes, and no zero byte");
  if (request.value().size() > kLargestValue) co_return endpoint::too_large("Value exceeds 524288 byte limit");
  // A new cluster makes its keys in its first moments.
  for (int tries = 0; tries < 50 && !core_.keyring->active(); ++tries) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kKeyringPause, call.deadline().stop));
  }
  schema::LogItems command;
  schema::ItemWrite& change = *command.add_writes() = erasure_of(key);
  if (!request.erase()) {
    schema::KvRecord record;
    record.set_flags(request.flags());
    STEPPE_CO_TRY(change, core_.keyring->seal_item(kKvItems, key, record.SerializeAsString(), request.value()));
  }
  if (request.has_cas()) change.set_expected_index(request.cas());
  const Outcome<state::Outcome> done = co_await core_.commands.request(schema::LOG_ITEMS, command);
  const bool lost_race = !done.ok() && done.error().code() == Code::kExists;
  if (!done.ok() && !lost_race) co_return done.error();
  reply.set_done(done.ok());
  if (done.ok()) reply.mutable_meta()->set_index(done->index);
  co_return Outcome<>();
}

void KvEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const endpoint::Call& call, auto& reply) {
      return led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<Method::kKvRead>(&KvEndpoint::read);
  add.operator()<Method::kKvWrite>(&KvEndpoint::write);
}

}  // namespace steppe::server
