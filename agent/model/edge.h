#pragma once

#include "init/base/clock.h"

namespace steppe::schema {
class Node;
}

// An edge node is one whose absence is normal. It tells the servers its settings by attributes.
namespace steppe::model {

inline constexpr const char* kEdgeAttribute = "steppe.edge";
inline constexpr const char* kEdgePingAttribute = "steppe.edge.ping_interval";
inline constexpr const char* kEdgeAlertAttribute = "steppe.edge.alert_after";
inline constexpr const char* kEdgeBatchAttribute = "steppe.edge.batch_deadline";
// Any node has this if its firmware gives a serial number. It tells the devices of a fleet apart before they are named.
inline constexpr const char* kSerialNumberAttribute = "unique.platform.serial-number";

// While a node's meta has this as "true", its update locks hold nothing back.
inline constexpr const char* kIgnoreLocksMeta = "steppe.ignore_update_locks";

struct EdgeSettings {
  bool enabled = false;
  Duration ping_interval{};
  Duration alert_after{};  // Zero raises no condition for an absence.
  Duration batch_deadline{};  // A sysbatch job waits this long for the node.
};

void describe_edge(const EdgeSettings& settings, schema::Node& node);
bool is_edge(const schema::Node& node);

}  // namespace steppe::model
