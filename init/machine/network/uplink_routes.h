#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/machine/network/network_plan.h"

// Sends a machine's traffic over one of `Settings::uplinks` (decision 0570).
//
// The main table stays as DHCP, the configuration and jobs have made it. kUplinkTable gets copies of the routes of the
// uplink in use, and kUplinkRules put those before the routes of other uplinks. A socket that is bound to another link
// matches no copy, and so still leaves by that link.
namespace steppe::network {

inline constexpr uint32_t kUplinkTable = 4647;
inline constexpr kernel::RoutingRule kUplinkRules[] = {
    {.priority = 32763, .table = kUplinkTable, .skips_default_routes = true},  // networks that two uplinks share
    {.priority = 32764, .skips_default_routes = true},  // all other networks, such as those of tasks
    {.priority = 32765, .table = kUplinkTable},
};

// Both files are in the network service's folder. The service writes the first, and the agent the second.
inline constexpr const char* kNetworkFolder = "run/steppe/network/";
inline constexpr const char* kUplinksFile = "uplinks";
inline constexpr const char* kWantedUplinkFile = "wanted-uplink";

struct UplinkState {
  std::string name;
  bool usable = false;  // It has a carrier and a default route.
  bool metered = false;
  bool in_use = false;
  bool operator==(const UplinkState&) const = default;
};

// The one in use is `wanted` if that is usable, and otherwise the first that is.
std::vector<UplinkState> uplink_states(const Settings& settings, const Observed& observed, std::string_view wanted);
// Returns one without a name if none is in use.
UplinkState uplink_in_use(const std::vector<UplinkState>& uplinks);

// Returns what makes kUplinkTable, which has the routes `present`, fit the uplink in use.
std::vector<Action> uplink_actions(const std::vector<UplinkState>& uplinks, const Observed& observed,
                                   const std::vector<kernel::Route>& present);

// The text of kUplinksFile has a line for each, such as "wwan0 usable metered in-use".
std::string write_uplinks(const std::vector<UplinkState>& uplinks);
std::vector<UplinkState> read_uplinks(std::string_view text);
// Reads that file, which is in memory. `root` ends with a slash. All other functions are pure.
std::vector<UplinkState> published_uplinks(const std::string& root);

}  // namespace steppe::network
