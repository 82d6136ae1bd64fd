#include "init/upgrade/extension/choice.h"

#include <algorithm>
#include <utility>

namespace steppe::extension {
namespace {

using boot::GraphicsCard;
using boot::NvidiaSupport;

constexpr std::string_view kAmdDriver = "amdgpu", kIntelDriver = "intel-gpu";

// No flavour drives both Pascal and Blackwell. The newer card wins.
std::string_view flavour_for(std::span<const GraphicsCard> cards) {
  const auto has = [&](NvidiaSupport support) { return std::ranges::contains(cards, support, boot::nvidia_support); };
  return has(NvidiaSupport::kClosedOnly) && !has(NvidiaSupport::kOpenOnly) ? kNvidiaClosed : kNvidiaOpen;
}

std::string_view other_flavour(std::string_view flavour) {
  return flavour == kNvidiaOpen ? kNvidiaClosed : kNvidiaOpen;
}

Chosen choose_by_cards(std::span<const GraphicsCard> cards) {
  Names needed = drivers_for(cards);
  if (std::ranges::contains(needed, kNvidia)) needed.emplace_back(flavour_for(cards));

  Chosen chosen;
  for (const std::string_view driver : {kAmdDriver, kIntelDriver, kNvidia, kNvidiaClosed, kNvidiaOpen}) {
    if (!std::ranges::contains(needed, driver)) chosen.excluded.emplace_back(driver);
  }
  return chosen;
}

}  // namespace

bool is_chosen(const Chosen& chosen, std::string_view name) {
  if (std::ranges::contains(chosen.excluded, name)) return false;
  return !chosen.listed || std::ranges::contains(*chosen.listed, name) || std::ranges::contains(chosen.implied, name);
}

Chosen choose(std::optional<Names> listed, std::span<const GraphicsCard> cards) {
  if (!listed) return choose_by_cards(cards);

  const Names names = *listed;
  const auto lists = [&](std::string_view name) { return std::ranges::contains(names, name); };
  Chosen chosen{.listed = std::move(listed), .implied = {}, .excluded = {}};
  if (!lists(kNvidia) && !lists(kNvidiaOpen) && !lists(kNvidiaClosed)) return chosen;

  std::string_view flavour = flavour_for(cards);
  if (!lists(flavour) && lists(other_flavour(flavour))) flavour = other_flavour(flavour);

  for (const std::string_view name : {kNvidia, flavour}) {
    if (!lists(name)) chosen.implied.emplace_back(name);
  }
  chosen.excluded.emplace_back(other_flavour(flavour));
  return chosen;
}

Names drivers_for(std::span<const GraphicsCard> cards) {
  Names drivers;
  if (std::ranges::contains(cards, GraphicsCard::kAmd, &GraphicsCard::vendor)) drivers.emplace_back(kAmdDriver);
  if (std::ranges::contains(cards, GraphicsCard::kIntel, &GraphicsCard::vendor)) drivers.emplace_back(kIntelDriver);
  if (std::ranges::any_of(cards, [](GraphicsCard card) { return boot::nvidia_support(card) != NvidiaSupport::kNone; }))
    drivers.emplace_back(kNvidia);
  return drivers;
}

Names reported_names(const Chosen& chosen) {
  Names names;
  if (!chosen.listed) {
    for (const std::string& name : chosen.excluded) names.push_back("!" + name);
    return names;
  }

  names = *chosen.listed;
  names.insert(names.end(), chosen.implied.begin(), chosen.implied.end());
  std::erase_if(names, [&](const std::string& name) { return !is_chosen(chosen, name); });
  return names;
}

}  // namespace steppe::extension
