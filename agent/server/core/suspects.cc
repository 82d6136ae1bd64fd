#include "agent/server/core/suspects.h"

#include <algorithm>
#include <iterator>

namespace steppe::server {

Suspects::News Suspects::judge(std::span<const Ready> nodes, MonoTime now) {
  struct Count {
    size_t all = 0, silent = 0;
  };
  std::map<std::string_view, Count> sites;
  std::vector<NodeId> silent;
  std::set<NodeId> spoke;
  for (const Ready& node : nodes) {
    Count& site = sites[node.datacenter];
    ++site.all;
    if (node.heard) continue;
    if (spoke_.contains(node.id)) {
      spoke.insert(node.id);
      continue;
    }
    silent.push_back(node.id);
    ++site.silent;
  }
  spoke_ = std::move(spoke);
  judged_ = true;
  std::ranges::sort(silent);
  News news;
  std::ranges::set_difference(silent, *nodes_, std::back_inserter(news.suspected));
  std::ranges::set_difference(*nodes_, silent, std::back_inserter(news.cleared));
  if (silent != *nodes_) nodes_ = std::make_shared<const std::vector<NodeId>>(std::move(silent));
  std::erase_if(sites_, [&](const auto& site) {
    const auto count = sites.find(site.first);
    return count == sites.end() || count->second.silent == 0;
  });
  for (const auto& [name, count] : sites) {
    if (count.silent < kSmallestSite || count.silent * 2 <= count.all || settings_.site_grace == Duration::zero())
      continue;
    if (sites_.try_emplace(std::string(name), Site{.next_down = now + settings_.site_grace}).second)
      news.silent_sites.emplace_back(name);
  }
  return news;
}

void Suspects::spoke(const NodeId& node) {
  if (settings_.after != Duration::zero()) spoke_.insert(node);
}

std::optional<MonoTime> Suspects::respite(const NodeId& node, std::string_view datacenter, MonoTime now) {
  const auto site = sites_.find(datacenter);
  if (site == sites_.end() || !site->second.spared.insert(node).second) return std::nullopt;
  site->second.next_down = std::max(site->second.next_down, now) + kBetweenDowns;
  return site->second.next_down;
}

}  // namespace steppe::server
