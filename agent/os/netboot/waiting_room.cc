#include "agent/os/netboot/waiting_room.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::netboot {

void WaitingRoom::forget(MonoTime now) {
  std::erase_if(machines_, [&](const auto& one) { return now - one.second.asked >= kForgotten; });
}

WaitingRoom::Entered WaitingRoom::enter(Machine machine) {
  if (const auto known = machines_.find(machine.public_key); known != machines_.end()) {
    known->second.asked = machine.asked;
    return Entered::kAgain;
  }
  forget(machine.asked);
  const auto is_beside = [&](const auto& one) { return one.second.shown.address() == machine.shown.address(); };
  const auto beside = static_cast<size_t>(std::ranges::count_if(machines_, is_beside));
  if (machines_.size() >= kPlaces || beside >= kPlacesOfOneAddress) return Entered::kFull;
  std::string key = machine.public_key;
  machines_.emplace(std::move(key), std::move(machine));
  return Entered::kNew;
}

std::vector<WaitingRoom::Machine> WaitingRoom::find(std::string_view name, MonoTime now) {
  forget(now);
  std::vector<Machine> found;
  for (const auto& [key, machine] : machines_) {
    const bool named =
        equals_ignoring_case(machine.shown.code(), name) || std::ranges::contains(machine.shown.ids(), name);
    if (name.empty() || named) found.push_back(machine);
  }
  std::ranges::stable_sort(found, {}, [](const Machine& one) { return one.shown.since(); });
  return found;
}

}  // namespace steppe::netboot
