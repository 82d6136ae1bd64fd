#include "init/machine/node/typed_network.h"

#include <algorithm>

#include "init/json/writer.h"

namespace steppe::node {

std::string as_setup_fields(const ConsoleLine& typed, const std::vector<device::NetworkCard>& cards) {
  const auto reference_to = [&](const std::string& name) {
    const auto card = std::ranges::find(cards, name, &device::NetworkCard::name);
    return card == cards.end() || card->origin == device::NetworkCard::Origin::kMadeUp ? name : card->address;
  };

  std::string text;
  json::Writer out(&text);
  const auto put = [&](std::string_view key, std::string_view value) {
    out.key(key);
    out.text(value);
  };

  out.begin_object();
  if (!typed.link.addresses.empty()) put("Address", typed.link.addresses.front().text());
  if (!typed.link.routes.empty()) put("Gateway", typed.link.routes.front().gateway.text());
  if (!typed.dns.empty()) put("DNS", typed.dns.front().text());
  if (typed.uplink.vlan != 0) put("VLAN", std::to_string(typed.uplink.vlan));

  if (typed.uplink.bond.empty()) {
    put("Link", reference_to(typed.link.match.name));
  } else {
    put("BondMode", network::bond_mode_name(typed.uplink.mode));
    out.key("Bond");
    out.begin_array();
    for (const std::string& card : typed.uplink.bond) out.text(reference_to(card));
    out.end_array();
  }
  out.end_object();
  return text;
}

}  // namespace steppe::node
