#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "agent/state/node_meta.h"
#include "init/base/text.h"

namespace steppe::schema {
class MachineHardware;
class NodeSelector;
}  // namespace steppe::schema

// Selects nodes for rollouts, profiles, releases of a job, and changes of meta.
namespace steppe::fleets {

// Machines that are likely to fare alike with an image: maker, model, and a mark of their PCI devices.
std::string hardware_class(const schema::MachineHardware& hardware);

// An empty list of patterns matches any text.
template <class Patterns>
bool one_matches(const Patterns& patterns, std::string_view text) {
  return patterns.empty() ||
         std::ranges::any_of(patterns, [&](const std::string& one) { return glob_match(one, text); });
}

// `Selector` is a NodeSelector or a RolloutSpec, and `Hardware` a MachineHardware.
template <class Selector, class Hardware>
bool matches(const Selector& selector, const state::NodeView& node, const state::NodeMeta& meta,
             const Hardware& hardware) {
  for (const auto& [key, pattern] : selector.meta()) {
    const auto value = meta.find(key);
    if (value == meta.end() || !glob_match(pattern, value->second)) return false;
  }

  const auto of_hardware = [&](const std::string& text) { return one_matches(selector.hardware(), text); };
  return one_matches(selector.node_pools(), node.pool()) && one_matches(selector.node_classes(), node.node_class()) &&
         one_matches(selector.datacenters(), node.datacenter()) &&
         (selector.hardware().empty() || of_hardware(hardware_class(hardware)) ||
          std::ranges::any_of(hardware.pci(), of_hardware));
}

// Only a machine reports its hardware, so no host matches a selector that names some.
bool selects(const state::Snapshot& snapshot, const schema::NodeSelector& selector, const state::NodeView& node);
bool selects_all(const schema::NodeSelector& selector);
// Disregards the order of patterns.
bool same_selector(const schema::NodeSelector& a, const schema::NodeSelector& b);

}  // namespace steppe::fleets
