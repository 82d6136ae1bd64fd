#pragma once

#include <string_view>
#include <vector>

#include "agent/schema/conditions.pb.h"
#include "agent/server/core/core.h"

namespace steppe::notifications {

inline constexpr std::string_view kAlertmanager = "alertmanager", kHeartbeat = "heartbeat";

struct Target {
  schema::NotificationTarget settings;
  schema::NotificationSecrets secrets;
};

// Fills in the secrets that the request leaves out. The headers and the CA are kept only for the same receiver, which
// is the URL's scheme, host and port, and the template only for the same type.
void keep_secrets(const Target& before, schema::NotificationRequest& request);

// Fills in the defaults. kInvalid names the setting that is wrong, and never quotes a secret.
Result<Target> checked_target(const schema::NotificationRequest& request);

// Whether the target's filters let the condition pass. Namespaces and jobs exclude those of nodes and the cluster.
bool wants(const schema::NotificationTarget& target, const schema::Condition& condition);

std::vector<schema::NotificationTarget> stored_targets(const state::Snapshot& snapshot);
// With its secrets; kNotFound if there is none.
Result<Target> open_target(server::Core& core, std::string_view name);

}  // namespace steppe::notifications
