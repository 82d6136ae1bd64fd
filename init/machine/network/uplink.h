#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/machine/network/settings.h"

// The VLAN and the bond that one line can ask for: on the console, or in a kernel argument. Pure.
namespace steppe::network {

inline constexpr const char* kUplinkBond = "bond0";

struct Uplink {
  std::vector<std::string> bond;  // the names of its cards; empty: there is no bond
  kernel::BondMode mode = kernel::BondMode::kActiveBackup;
  uint16_t vlan = 0;  // 0: untagged

  bool is_plain() const { return bond.empty() && vlan == 0; }
  std::string vlan_name() const;  // "vlan10"
  bool operator==(const Uplink&) const = default;
};

// Returns the links to make. The first has the addresses and routes of `link`, whose match names the card if there is
// no bond.
std::vector<LinkSettings> links_of(const Uplink& uplink, LinkSettings link);

// These give kInvalid with what was expected.
Result<kernel::BondMode> parse_bond_mode(std::string_view name);
Result<uint16_t> parse_vlan_id(std::string_view text);
std::string_view bond_mode_name(kernel::BondMode mode);

// Reads CARD[+CARD...][@MODE][.VLAN]: "eth0.10", "eth0+eth1@lacp.10". Sets `card` if there is no bond.
Result<Uplink> parse_uplink(std::string_view text, std::string& card);

}  // namespace steppe::network
