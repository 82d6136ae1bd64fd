#include "agent/server/ingress/node_prefixes.h"

#include <algorithm>
#include <utility>

#include "agent/ingress/ingress_job.h"
#include "agent/model/edge.h"
#include "agent/schema/node.pb.h"
#include "agent/server/names/member_addresses.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::ingress {

std::string public_network_of(const std::string& address) {
  const Result<kernel::IpAddress> parsed = kernel::IpAddress::parse(address);
  const auto has_it = [&](std::string_view range) { return kernel::IpPrefix::parse(range)->contains(*parsed); };
  if (!parsed.ok() || std::ranges::any_of(split(kPrivateRanges, ' '), has_it)) return "";
  if (parsed->size == 4) return kernel::IpPrefix{*parsed, 32}.text();

  kernel::IpPrefix network{*parsed, 64};
  std::fill(network.address.bytes.begin() + 8, network.address.bytes.end(), 0);
  return network.text();
}

void NodePrefixes::read_all(const state::Snapshot& snapshot) {
  nodes_.clear();
  has_changed_ = true;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    read_node(snapshot, view.id());
    return true;
  });
}

void NodePrefixes::read_node(const state::Snapshot& snapshot, const NodeId& id) {
  Known now;
  if (const auto view = snapshot.node(id)) {
    const schema::Node node = view->decode();
    now.is_edge = model::is_edge(node);
    for (const std::string& address : server::own_addresses_of(node)) now.prefixes.insert(public_network_of(address));
    now.prefixes.erase("");
  }

  const bool differs =
      now.prefixes.empty() ? nodes_.erase(id.text()) > 0 : std::exchange(nodes_[id.text()], now) != now;
  has_changed_ = has_changed_ || differs;
}

void NodePrefixes::update(const std::string& ingress_node_id) {
  if (!std::exchange(has_changed_, false) && ingress_node_id == ingress_node_id_) return;
  ingress_node_id_ = ingress_node_id;

  std::set<std::string> all;
  for (const auto& [id, known] : nodes_) {
    if (!known.is_edge || id == ingress_node_id) all.insert(known.prefixes.begin(), known.prefixes.end());
  }
  const std::string text = join({all.begin(), all.end()}, " ");
  if (std::exchange(text_, text) != text) ++version_;
}

}  // namespace steppe::ingress
