#include "agent/server/services/key_rows.h"

#include <format>

#include "agent/services/catalog/key_names.h"

namespace steppe::server {
namespace {

schema::KvPair pair_of_row(const state::ItemView& item, const std::string& shown) {
  schema::KvRecord record;
  if (!record.ParseFromString(shown)) record.Clear();

  schema::KvPair out;
  out.set_key(std::string(item.id()));
  out.set_flags(record.flags());
  out.set_lock_index(record.lock_index());
  out.set_session(record.session());
  out.set_create_index(item.create_index());
  out.set_modify_index(item.modify_index());
  return out;
}

}  // namespace

void each_item_below(const state::Snapshot& snapshot, std::string_view kind, std::string_view prefix,
                     const std::function<bool(const state::ItemView&)>& visit) {
  snapshot.each_item(kind, prefix, state::Order::kForward,
                     [&](const state::ItemView& item) { return item.id().starts_with(prefix) && visit(item); });
}

schema::KvPair describe_key(const state::ItemView& item) {
  schema::SealedItem sealed;
  if (!sealed.ParseFromString(item.value())) sealed.Clear();
  return pair_of_row(item, sealed.shown());
}

Result<schema::KvPair> open_key(Keyring& keyring, const state::ItemView& item) {
  const auto opened = keyring.open_item(kKvItems, item);
  if (!opened.ok()) {
    return {Code::kUnavailable,
            std::format("key \"{}\" cannot be decrypted: this server lacks its root key", item.id())};
  }

  schema::KvPair out = pair_of_row(item, opened->shown);
  out.set_value(opened->secret.reveal());
  return out;
}

std::string key_of_url(const state::Snapshot& snapshot, const std::string& name, KeyMatch match) {
  std::string clean = catalog::clean_key(name);
  if (clean == name) return clean;

  bool stored = false;
  each_item_below(snapshot, kKvItems, name, [&](const state::ItemView& first) {
    stored = match == KeyMatch::kPrefix || first.id() == name;
    return false;
  });
  return stored ? name : clean;
}

std::optional<schema::KvSession> stored_session(const state::Snapshot& snapshot, std::string_view id) {
  const auto item = id.empty() ? std::nullopt : snapshot.item(kSessionItems, id);
  schema::KvSession session;
  if (!item || !session.ParseFromString(item->value())) return std::nullopt;

  session.set_create_index(item->create_index());
  session.set_modify_index(item->modify_index());
  return session;
}

std::optional<schema::KvSession> live_session(const state::Snapshot& snapshot, std::string_view id) {
  std::optional<schema::KvSession> session = stored_session(snapshot, id);
  if (session && session->ended()) session.reset();
  return session;
}

}  // namespace steppe::server
