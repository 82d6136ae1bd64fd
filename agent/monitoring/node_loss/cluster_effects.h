#pragma once

#include <vector>

#include "agent/monitoring/node_loss/effects.h"
#include "agent/server/membership/autopilot.h"

namespace steppe::node_loss {

// What becomes of the quorum, and how the node is removed.
void add_member_effects(const Death& death, const std::vector<server::MemberHealth>& servers);

// Static ports and the ingress's names. Callers find dynamic ports by their services, so those are left out.
void add_address_effects(const Death& death);

}  // namespace steppe::node_loss
