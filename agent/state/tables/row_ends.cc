#include "agent/state/tables/row_ends.h"

#include "agent/schema/acl.pb.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/logs.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/state/tables/tables.h"

namespace steppe::tables {

using state::ItemView;

std::string whole_id(const ItemView& item) { return std::string(item.id()); }
std::string id_before_slash(const ItemView& item) { return std::string(item.id().substr(0, item.id().find('/'))); }
std::string id_before_last_slash(const ItemView& item) {
  return std::string(item.id().substr(0, item.id().rfind('/')));
}
std::string stored_value(const ItemView& item) { return item.value(); }

std::string namespace_of_failure(const ItemView& item) { return kTaskFailures.decode_or_blank(item).space(); }
std::string namespace_of_move(const ItemView& item) { return kVolumeMoves.decode_or_blank(item).space(); }
std::string namespace_of_connect_name(const ItemView& item) { return item.id() == kBindingSwitch ? "" : item.value(); }

std::optional<WallTime> refusal_expiry(const ItemView& item) {
  return WallTime{kAgentRefusals.decode_or_blank(item).at()} + kRefusalShown;
}

std::optional<WallTime> join_token_expiry(const ItemView& item) {
  // An expired token is kept for a day, so that a refusal can say why.
  constexpr Duration kKeptExpired = std::chrono::days(1);

  const int64_t expires = kJoinTokens.decode_or_blank(item).expires();
  if (expires == 0 || expires > INT64_MAX - kKeptExpired.count()) return std::nullopt;
  return WallTime{expires} + kKeptExpired;
}

std::optional<WallTime> replacement_expiry(const ItemView& item) {
  return WallTime{kNodeReplacements.decode_or_blank(item).expires_at()};
}

std::optional<WallTime> one_time_token_expiry(const ItemView& item) {
  return WallTime{kOneTimeTokens.decode_or_blank(item).expires_at()};
}

std::optional<WallTime> wake_target_expiry(const ItemView& item) {
  return WallTime{kWakeTargets.decode_or_blank(item).expires()};
}

}  // namespace steppe::tables
