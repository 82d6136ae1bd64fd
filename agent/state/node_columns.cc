#include "agent/state/node_columns.h"

#include <algorithm>
#include <vector>

#include "agent/model/node_class.h"
#include "agent/schema/node.pb.h"
#include "agent/state/root.h"

namespace steppe::state {
namespace {

// Sorted, so that two nodes that differ in map order only get one text.
template <class Map, class Describe>
void append_sorted(std::string& out, const Map& map, Describe describe) {
  std::vector<std::string> parts;
  for (const auto& [name, value] : map) {
    if (std::string part = describe(name, value); !part.empty()) parts.push_back(std::move(part));
  }
  std::ranges::sort(parts);
  for (const std::string& part : parts) out.append(part).push_back('\x1f');
  out.push_back('\x1e');
}

}  // namespace

std::string trait_of(schema::Node node) {
  node.mutable_node_resources()->clear_disk();
  std::string out = model::computed_class(node);
  out.push_back('\x1e');
  append_sorted(out, node.drivers(), [](const std::string& name, const schema::DriverInfo& driver) {
    return driver.detected() && driver.healthy() ? name : std::string();
  });
  append_sorted(out, node.host_volumes(), [](const std::string& name, const schema::ClientHostVolumeConfig& volume) {
    return name + (volume.read_only() ? ":ro" : ":rw");
  });
  std::vector<std::string> networks;
  for (const auto& network : node.node_resources().networks()) networks.push_back("n" + network.mode());
  for (const auto& network : node.node_resources().node_networks()) {
    networks.push_back("m" + network.mode());
    for (const auto& address : network.addresses()) networks.push_back("a" + address.alias());
  }
  std::ranges::sort(networks);
  networks.erase(std::ranges::unique(networks).begin(), networks.end());
  for (const std::string& network : networks) out.append(network).push_back('\x1f');
  return out;
}

uint32_t NodeColumns::chunks() const { return (root_->node_limit + kChunkRows - 1) / kChunkRows; }
const NodeFacts& NodeColumns::facts(uint32_t chunk) const {
  return *static_cast<const NodeFacts*>(root_->node_facts.get(chunk));
}
const NodeUsage& NodeColumns::usage(uint32_t chunk) const {
  return *static_cast<const NodeUsage*>(root_->node_usage.get(chunk));
}
std::optional<uint32_t> NodeColumns::ordinal(const NodeId& id) const {
  const uint32_t* found = root_->nodes.keys.find(id);
  if (found == nullptr) return std::nullopt;
  return *found;
}
uint32_t NodeColumns::datacenter_limit() const { return root_->datacenters.limit(); }
uint32_t NodeColumns::pool_limit() const { return root_->pools.limit(); }
uint32_t NodeColumns::class_limit() const { return root_->classes.limit(); }
uint32_t NodeColumns::trait_limit() const { return root_->traits.limit(); }
std::string_view NodeColumns::datacenter(uint32_t id) const { return root_->datacenters.name(id); }
std::string_view NodeColumns::pool(uint32_t id) const { return root_->pools.name(id); }
std::string_view NodeColumns::computed_class(uint32_t id) const { return root_->classes.name(id); }

}  // namespace steppe::state
