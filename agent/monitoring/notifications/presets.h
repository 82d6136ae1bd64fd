#pragma once

#include <string>

#include "agent/monitoring/notifications/post.h"
#include "agent/monitoring/notifications/target.h"

namespace steppe::notifications {

// The request that tells `target` about the conditions in `message`, in the form of its type or by its template. Pure.
Result<Post> compose(const Target& target, schema::Notification message, WallTime now);

// What the test button sends.
schema::Notification test_message(const std::string& region, WallTime now);

}  // namespace steppe::notifications
