#include "agent/server/services/key_rows.h"

#include <format>

#include "agent/services/catalog/key_names.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

schema::KvPair describe_key(const state::ItemView& item) {
  const schema::KvRecord record = tables::kKeys.decode_or_blank(item);

  schema::KvPair out;
  out.set_key(std::string(item.id()));
  out.set_flags(record.flags());
  out.set_lock_index(record.lock_index());
  out.set_session(record.session());
  out.set_create_index(item.create_index());
  out.set_modify_index(item.modify_index());
  return out;
}

Result<schema::KvPair> open_key(Keyring& keyring, const state::ItemView& item) {
  const auto opened = keyring.open_item(tables::kKeys, item);
  if (!opened.ok()) {
    return {Code::kUnavailable,
            std::format("key \"{}\" cannot be decrypted: this server lacks its root key", item.id())};
  }

  schema::KvPair out = describe_key(item);
  out.set_value(opened->secret.reveal());
  return out;
}

std::string key_of_url(const state::Snapshot& snapshot, const std::string& name, KeyMatch match) {
  std::string clean = catalog::clean_key(name);
  if (clean == name) return clean;

  bool stored = false;
  state::each_item_below(snapshot, tables::kKeys, name, [&](const state::ItemView& first) {
    stored = match == KeyMatch::kPrefix || first.id() == name;
    return false;
  });
  return stored ? name : clean;
}

std::optional<schema::KvSession> stored_session(const state::Snapshot& snapshot, std::string_view id) {
  return tables::kSessions.find(snapshot, id);
}

std::optional<schema::KvSession> live_session(const state::Snapshot& snapshot, std::string_view id) {
  std::optional<schema::KvSession> session = stored_session(snapshot, id);
  if (session && session->ended()) session.reset();
  return session;
}

}  // namespace steppe::server
