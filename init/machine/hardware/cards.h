#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "init/machine/hardware/finding.h"
#include "init/sys/ethtool/ethtool.h"

// `root` is "/" but in tests. All calls block.
namespace steppe::hardware {

// A link that has a device behind it.
struct Card {
  std::string name, driver;
  std::string mac;  // its own, also in a bond
  std::string index;
  bool wired = true;
};
std::vector<Card> list_cards(const std::string& root);

// Keeps the switches of network cards as the `card` blocks say. It arms wake-on-LAN wherever they do not say
// otherwise, so that the card is ready however the machine is powered off.
class CardSwitches {
 public:
  struct Driver {
    std::function<Result<bool>(const std::string& card, std::string_view name)> read = ethtool::read_card_switch;
    std::function<Result<>(const std::string& card, std::string_view name, bool on)> set = ethtool::set_card_switch;
  };

  CardSwitches(std::string root, Driver driver) : root_(std::move(root)), driver_(std::move(driver)) {}

  // Also restores what is no longer wanted. Where two blocks set one switch, the last label in the alphabet counts.
  Findings apply(const std::map<std::string, machine::CardSettings>& wanted);

 private:
  struct Wanted {
    bool on = false;
    std::string setting;  // empty: it is a default, whose failure is no finding
  };
  using Switches = std::map<std::string, Wanted, std::less<>>;

  void apply_to(const Card& card, const Switches& wanted, Findings& findings);

  std::string root_;
  Driver driver_;
  std::map<std::string, bool> originals_;  // by "INDEX SWITCH", of those that were changed
};

}  // namespace steppe::hardware
