#include "init/machine/hardware/cards.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/machine/hardware/sysfs_values.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::hardware {
namespace {

// An offload comes after those that it needs.
constexpr std::string_view kSwitchOrder[] = {"rx",  "tx",     "sg",     "tso",    "gso", "gro",
                                             "lro", "rxvlan", "txvlan", "rxhash", "eee", "wake_on_lan"};

std::string driver_of(const std::string& link) {
  std::array<char, 512> target{};
  const ssize_t size = ::readlink((link + "/device/driver").c_str(), target.data(), target.size());
  std::string name(target.data(), static_cast<size_t>(std::max<ssize_t>(size, 0)));
  std::ranges::replace(name, '-', '_');
  return name.substr(name.rfind('/') + 1);
}

bool selects_card(const machine::CardSettings& settings, const Card& card) {
  const auto fits = [](const std::string& pattern, const std::string& text) {
    return pattern.empty() || glob_match(pattern, text);
  };
  return fits(settings.name, card.name) && fits(settings.driver, card.driver) && fits(settings.mac, card.mac);
}

std::map<std::string, bool> switches_of(const machine::CardSettings& settings) {
  std::map<std::string, bool> switches = settings.offloads;
  if (settings.eee) switches["eee"] = *settings.eee;
  if (settings.wake_on_lan) switches["wake_on_lan"] = *settings.wake_on_lan;
  return switches;
}

}  // namespace

std::vector<Card> list_cards(const std::string& root) {
  std::vector<Card> cards;
  const Result<kernel::Beneath> links = kernel::Beneath::at(root + "sys/class/net");
  if (!links.ok()) return cards;

  for (const kernel::DirectoryEntry& entry : or_default(links->list(""))) {
    const std::string link = std::format("{}sys/class/net/{}", root, entry.name);
    if (::access((link + "/device").c_str(), F_OK) != 0) continue;

    std::string mac = read_sysfs(link + "/bonding_slave/perm_hwaddr");
    if (mac.empty()) mac = read_sysfs(link + "/address");
    cards.push_back({entry.name, driver_of(link), std::move(mac), read_sysfs(link + "/ifindex"),
                     ::access((link + "/phy80211").c_str(), F_OK) != 0});
  }
  return cards;
}

void CardSwitches::apply_to(const Card& card, const Switches& wanted, Findings& findings) {
  for (const std::string_view name : kSwitchOrder) {
    const std::string key = std::format("{} {}", card.index, name);
    const auto asked = wanted.find(name);
    if (asked == wanted.end()) {
      if (const auto original = originals_.extract(key)) (void)driver_.set(card.name, name, original.mapped());
      continue;
    }

    const auto& [on, setting] = asked->second;
    const Result<bool> before = driver_.read(card.name, name);
    if (!before.ok()) {
      if (!on || setting.empty()) continue;
      findings.push_back({Finding::Cause::kNoDevice, setting, std::format("card {}: it has no {}", card.name, name)});
      continue;
    }
    if (*before == on) continue;

    originals_.try_emplace(key, *before);
    const bool taken = driver_.set(card.name, name, on).ok() && driver_.read(card.name, name).value_or(!on) == on;
    if (taken || setting.empty()) continue;
    findings.push_back({Finding::Cause::kRefused, setting,
                        std::format("card {}: the driver {} refuses {} = {}", card.name, card.driver, name, on)});
  }
}

Findings CardSwitches::apply(const std::map<std::string, machine::CardSettings>& wanted) {
  Findings findings;
  const std::vector<Card> cards = list_cards(root_);
  for (const auto& [label, settings] : wanted) {
    if (std::ranges::none_of(cards, [&](const Card& card) { return selects_card(settings, card); }))
      findings.push_back({Finding::Cause::kNoDevice, "", std::format("card \"{}\": no card matches it", label)});
  }

  for (const Card& card : cards) {
    Switches switches;
    if (card.wired) switches["wake_on_lan"] = {.on = true};
    for (const auto& [label, settings] : wanted) {
      if (!selects_card(settings, card)) continue;
      for (const auto& [name, on] : switches_of(settings)) switches[name] = {on, card_id(label, settings, name, on)};
    }
    apply_to(card, switches, findings);
  }
  return findings;
}

}  // namespace steppe::hardware
