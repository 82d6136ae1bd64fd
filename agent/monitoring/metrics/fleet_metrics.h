#pragma once

#include <string>

namespace steppe::schema {
class FleetReadingsReply;
}

namespace steppe::server {

// The readings in Prometheus' text format, under the names that a node's own metrics have. A node that is not up has
// only steppe_node_up, so that its last values do not pass for present ones. Pure.
std::string fleet_metrics_text(const schema::FleetReadingsReply& fleet);

}  // namespace steppe::server
