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

void NodePrefixes::update(const state::Snapshot& snapshot, const std::string& ingress_node_id) {
  const uint64_t index = snapshot.table_index(state::Table::kNodes);
  if (index == nodes_index_ && ingress_node_id == ingress_node_id_) return;
  nodes_index_ = index;
  ingress_node_id_ = ingress_node_id;

  std::map<std::string, Known> before = std::exchange(nodes_, {});
  std::set<std::string> all;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    const std::string id = view.id().text();
    Known& known = nodes_[id] = std::move(before[id]);
    if (known.modify_index != view.modify_index()) {
      const schema::Node node = view.decode();
      known = {view.modify_index(), model::is_edge(node), {}};
      for (const std::string& address : server::own_addresses_of(node))
        known.prefixes.insert(public_network_of(address));
    }

    if (!known.is_edge || id == ingress_node_id) all.insert(known.prefixes.begin(), known.prefixes.end());
    return true;
  });

  all.erase("");
  const std::string text = join({all.begin(), all.end()}, " ");
  if (std::exchange(text_, text) != text) ++version_;
}

}  // namespace steppe::ingress
