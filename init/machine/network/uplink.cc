#include "init/machine/network/uplink.h"

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"

namespace steppe::network {
namespace {

constexpr std::array<std::string_view, 7> kBondModeNames{"round-robin", "active-backup", "xor", "broadcast",
                                                         "lacp",        "tlb",           "alb"};
constexpr size_t kLongestLinkName = 15;

}  // namespace

std::string Uplink::vlan_name() const { return std::format("vlan{}", vlan); }

std::vector<LinkSettings> links_of(const Uplink& uplink, LinkSettings link) {
  if (uplink.is_plain()) return {std::move(link)};

  LinkSettings below = uplink.vlan == 0 ? link : LinkSettings{.match = link.match, .dhcp = false};
  if (!uplink.bond.empty()) {
    below.match = {};
    below.name = kUplinkBond;
    below.bond = Bond{.mode = uplink.mode};
    for (const std::string& card : uplink.bond) below.bond->members.push_back({.name = card});
  }
  if (uplink.vlan == 0) return {std::move(below)};

  link.vlan = Vlan{below.bond ? below.name : below.match.name, uplink.vlan};
  link.match = {};
  link.name = uplink.vlan_name();
  return {std::move(link), std::move(below)};
}

Result<kernel::BondMode> parse_bond_mode(std::string_view name) {
  const auto* const found = std::ranges::find(kBondModeNames, name);
  if (found == kBondModeNames.end())
    return Error(Code::kInvalid, "a bond's mode is lacp, active-backup, round-robin, xor, broadcast, tlb or alb");
  return static_cast<kernel::BondMode>(found - kBondModeNames.begin());
}

std::string_view bond_mode_name(kernel::BondMode mode) { return kBondModeNames.at(static_cast<size_t>(mode)); }

Result<uint16_t> parse_vlan_id(std::string_view text) {
  const uint64_t id = parse_uint(text).value_or(0);
  if (id < 1 || id > 4094) return Error(Code::kInvalid, "a VLAN's id is a number from 1 to 4094");
  return static_cast<uint16_t>(id);
}

Result<Uplink> parse_uplink(std::string_view text, std::string& card) {
  Uplink uplink;
  if (const size_t dot = text.rfind('.'); dot != std::string_view::npos) {
    STEPPE_TRY(uplink.vlan, parse_vlan_id(text.substr(dot + 1)));
    text = text.substr(0, dot);
  }

  const size_t at = text.find('@');
  if (at != std::string_view::npos) {
    STEPPE_TRY(uplink.mode, parse_bond_mode(text.substr(at + 1)));
  }

  const std::vector<std::string_view> cards = split(text.substr(0, at), '+');
  const auto is_unfit = [](std::string_view name) { return name.empty() || name.size() > kLongestLinkName; };
  if (std::ranges::any_of(cards, is_unfit))
    return Error(Code::kInvalid, "a network card's name has 1 to 15 characters");

  if (cards.size() > 1 || at != std::string_view::npos) uplink.bond.assign(cards.begin(), cards.end());
  else card = cards.front();
  if (uplink.bond.empty() && uplink.vlan != 0 && card.find_first_of("*?") != std::string::npos)
    return Error(Code::kInvalid, "a VLAN needs its network card's whole name, not a pattern");
  return uplink;
}

}  // namespace steppe::network
