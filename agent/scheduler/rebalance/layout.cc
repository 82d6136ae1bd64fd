#include "agent/scheduler/rebalance/layout.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

namespace steppe::rebalance {
namespace {

constexpr int64_t kHundredths = 100;

// The nodes among which a `spread` block does not distinguish.
struct Share {
  std::optional<std::string> value;  // absent: the block wants no instance there
  int64_t percent = 0;
};

Share share_for(const schema::Spread& spread, const std::optional<std::string>& value) {
  if (!value || spread.spread_target().empty()) return {value};

  Share rest{"*", kHundredths};
  std::optional<Share> named;
  for (const auto& target : spread.spread_target()) {
    const auto percent = static_cast<int64_t>(target.percent());
    rest.percent -= percent;
    if (target.value() == *value || (target.value() == "*" && !named)) named = Share{target.value(), percent};
  }

  const Share share = named.value_or(rest);
  return share.percent > 0 ? share : Share();
}

}  // namespace

std::string_view gain_of(const Cost& from, const Cost& to) {
  if (to.affinity > from.affinity || to >= from) return "";
  return to.spread < from.spread || to.peers < from.peers ? "spread" : "affinity";
}

Layout::Layout(scheduler::Cluster& cluster, scheduler::GroupTable& table, std::vector<uint32_t> occupied)
    : instances_(cluster.limit()), affinity_(cluster.limit()) {
  std::vector<uint32_t> nodes = std::move(occupied);
  nodes.insert(nodes.end(), table.feasible().nodes.begin(), table.feasible().nodes.end());

  const scheduler::GroupAsk& ask = table.ask();
  if (!ask.affinities.empty()) {
    for (const uint32_t node : nodes) affinity_[node] = table.affinity_on(node);
  }
  for (const schema::Spread* spread : ask.spreads)
    spreads_.push_back(spreading_of(cluster, *spread, ask.group->count(), nodes));
}

Layout::Spreading Layout::spreading_of(scheduler::Cluster& cluster, const schema::Spread& spread, int64_t count,
                                       const std::vector<uint32_t>& nodes) {
  Spreading out{static_cast<int64_t>(spread.weight()), std::vector<size_t>(cluster.limit()), {}};
  scheduler::PropertyReader reader(cluster, spread.attribute());
  std::map<std::optional<std::string>, size_t> known;

  for (const uint32_t node : nodes) {
    const Share share = share_for(spread, reader.value(node));
    const auto [at, is_new] = known.try_emplace(share.value, out.excess.size());
    if (is_new) out.excess.push_back(share.value ? -share.percent * count : kHundredths * count);
    out.share_of[node] = at->second;
  }
  return out;
}

void Layout::add(uint32_t node, int64_t instances) {
  instances_[node] += instances;
  for (Spreading& one : spreads_) one.excess[one.share_of[node]] += kHundredths * instances;
}

Cost Layout::cost_on(uint32_t node) const {
  Cost cost{.peers = instances_[node], .affinity = -affinity_[node]};
  for (const Spreading& one : spreads_) cost.spread += one.weight * one.excess[one.share_of[node]];
  return cost;
}

}  // namespace steppe::rebalance
