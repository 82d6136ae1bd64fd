#include "agent/services/proxy/balancer.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace steppe::proxy {

void Balancer::replace(const Routes::Upstream& upstream) {
  std::map<std::string, Choice> before;
  for (const Choice& instance : std::exchange(instances_, {})) before[instance->address] = instance;
  for (const Routes::Endpoint& endpoint : upstream.endpoints) {
    Choice& instance = before[endpoint.address];
    if (!instance) instance = std::make_shared<Instance>(endpoint.address);
    instance->weight = std::max<int64_t>(endpoint.weight, 1);
    instances_.push_back(instance);
  }
}

Balancer::Choice Balancer::choose(const std::vector<Choice>& tried, MonoTime now) {
  const auto rank = [now](const Instance& one) {
    return std::tuple(one.avoided_until > now, static_cast<double>(one.connections) / static_cast<double>(one.weight),
                      one.last_turn);
  };
  Choice best;
  for (const Choice& instance : instances_) {
    if (!std::ranges::contains(tried, instance) && (!best || rank(*instance) < rank(*best))) best = instance;
  }
  if (best) best->last_turn = ++turn_;
  return best;
}

}  // namespace steppe::proxy
