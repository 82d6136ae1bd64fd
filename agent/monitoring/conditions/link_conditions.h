#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/node.pb.h"

namespace steppe::conditions {

// Finds an edge node whose pings against an idle timeout take it beyond a megabyte a day. Any thread.
void examine_idle_pings(const schema::Node& node, Findings& out);

}  // namespace steppe::conditions
