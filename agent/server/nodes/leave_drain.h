#pragma once

#include "agent/schema/node.pb.h"

// Tells the drain that `cluster leave` has begun from an operator's.
namespace steppe::server {

inline constexpr const char* kLeaveDrainMeta = "leaves_cluster";  // a key of the drain's metadata, with "true"
inline constexpr const char* kLeaveDrainMessage = "cluster leave";  // older servers read this text

inline bool is_leave_drain(const schema::DrainMetadata& drain) {
  const auto has = [&](const char* key, const char* value) {
    return drain.meta().contains(key) && drain.meta().at(key) == value;
  };

  // Older servers wrote only the message. Unlike an operator's drain, theirs has no token.
  return has(kLeaveDrainMeta, "true") || (drain.accessor_id().empty() && has("message", kLeaveDrainMessage));
}

}  // namespace steppe::server
