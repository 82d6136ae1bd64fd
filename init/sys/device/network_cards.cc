#include "init/sys/device/network_cards.h"

#include <unistd.h>

#include <algorithm>
#include <set>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::device {
namespace {

constexpr size_t kMostLinksListed = 16'384, kMacTextBytes = 17;

std::string link_attribute(const std::string& path) {
  return lower(trim(kernel::read_host_file(path, Bytes::kib(4)).value_or("")));
}

NetworkCard::Origin origin_of_card(const std::string& link, std::string_view uevent) {
  // NET_ADDR_RANDOM and NET_ADDR_STOLEN of linux/netdevice.h.
  const std::string assigned = link_attribute(link + "/addr_assign_type");
  if (assigned == "1" || assigned == "2") return NetworkCard::Origin::kMadeUp;

  // The Ethernet of a Raspberry Pi 3 is on USB, and is in the board's device tree.
  const bool is_soldered = ::access((link + "/device/../of_node").c_str(), F_OK) == 0;
  const bool is_on_usb = uevent.contains("DEVTYPE=usb_interface");
  return is_on_usb && !is_soldered ? NetworkCard::Origin::kUsb : NetworkCard::Origin::kBuiltIn;
}

}  // namespace

std::vector<NetworkCard> network_cards(const std::string& root) {
  std::vector<NetworkCard> cards;
  const std::string directory = root + "sys/class/net/";
  const Result<kernel::Beneath> links = kernel::Beneath::at(directory, kernel::Beneath::Links::kFollow);
  if (!links.ok()) return cards;

  for (const auto& entry : links->list("", kMostLinksListed).value_or(std::vector<kernel::DirectoryEntry>())) {
    const std::string link = directory + entry.name;
    const Result<std::string> uevent = kernel::read_host_file(link + "/device/uevent", Bytes::kib(64));
    if (!uevent.ok() || link_attribute(link + "/type") != "1") continue;

    std::string address = link_attribute(link + "/bonding_slave/perm_hwaddr");
    if (address.empty()) address = link_attribute(link + "/address");
    const bool is_mac =
        address.size() == kMacTextBytes && address.find_first_not_of("0123456789abcdef:") == address.npos;
    if (is_mac && address != "00:00:00:00:00:00")
      cards.push_back({entry.name, std::move(address), origin_of_card(link, *uevent)});
  }
  return cards;
}

std::vector<std::string> identifying_addresses(const std::vector<NetworkCard>& cards) {
  if (cards.empty()) return {};

  const NetworkCard::Origin best = std::ranges::min_element(cards, {}, &NetworkCard::origin)->origin;
  std::set<std::string> addresses;
  for (const NetworkCard& card : cards) {
    if (card.origin == best) addresses.insert(card.address);
  }
  return {addresses.begin(), addresses.end()};
}

}  // namespace steppe::device
