#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "agent/ingress/route_table.h"
#include "init/base/clock.h"

// Let's Encrypt issues 50 new certificates in 7 days for a registered domain (letsencrypt.org/docs/rate-limits). A fleet
// would use those up at once, and no other name of the domain would get one. So devices get 40, and the others wait. Pure.
namespace steppe::ingress {

bool is_paced_authority(std::string_view acme_directory);

struct WaitingNames {
  std::set<std::string> hosts;
  std::optional<WallTime> next;  // when time alone lets one of them in
};

// Makes pending the served routes of devices that must wait, and keeps in the others when their certificate was ordered.
WaitingNames pace_orders(Rows& rows, const Rows& before, WallTime now);

}  // namespace steppe::ingress
