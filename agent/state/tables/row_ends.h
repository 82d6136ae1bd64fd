#pragma once

#include "agent/state/tables/item_kind.h"

// Finds what a row belongs to, or when it expires, for the declarations of tables.h.
namespace steppe::tables {

inline constexpr std::string_view kBindingSwitch = "*";  // a row of kConnectNames
inline constexpr Duration kRefusalShown = std::chrono::minutes(15);  // A refused agent asks again sooner.

std::string whole_id(const state::ItemView& item);
std::string id_before_slash(const state::ItemView& item);
std::string id_before_last_slash(const state::ItemView& item);
std::string stored_value(const state::ItemView& item);

std::string namespace_of_failure(const state::ItemView& item);
std::string namespace_of_move(const state::ItemView& item);
std::string namespace_of_connect_name(const state::ItemView& item);

std::optional<WallTime> refusal_expiry(const state::ItemView& item);
std::optional<WallTime> join_token_expiry(const state::ItemView& item);
std::optional<WallTime> replacement_expiry(const state::ItemView& item);
std::optional<WallTime> one_time_token_expiry(const state::ItemView& item);
std::optional<WallTime> wake_target_expiry(const state::ItemView& item);

}  // namespace steppe::tables
