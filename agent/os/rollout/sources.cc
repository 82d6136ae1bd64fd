#include "agent/os/rollout/sources.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"
#include "init/io/stream.h"

namespace steppe::rollout {
namespace {

bool passes_the_file_on(const Member& member) {
  constexpr std::array kPhases = {Phase::kLeased, Phase::kDraining, Phase::kTrial, Phase::kSoaking, Phase::kDone};
  const bool fetches_ahead = member.phase == Phase::kPending && member.row.order() == "fetch" && !member.edge;
  return fetches_ahead || (!member.row.going_back() && std::ranges::contains(kPhases, member.phase));
}

}  // namespace

std::string neighbourhood_of(std::string_view datacenter, std::string_view address) {
  const Result<io::Address> parsed = io::Address::parse(address);
  if (!parsed.ok()) return {};
  std::array<std::byte, sizeof(in6_addr)> bits{};
  const bool six = parsed->ip.contains(':');
  if (inet_pton(six ? AF_INET6 : AF_INET, parsed->ip.c_str(), bits.data()) != 1) return {};
  return std::format("{}/{}", datacenter, hex(std::span(bits).first(six ? 8 : 3)));
}

Sources choose_sources(const std::vector<Member>& members, const std::set<size_t>& beginning) {
  std::map<std::string_view, std::vector<size_t>> trees;
  for (const size_t at : beginning) {
    if (!members[at].row.neighbourhood().empty()) trees[members[at].row.neighbourhood()];
  }
  for (size_t at = 0; at < members.size() && !trees.empty(); ++at) {
    if (!passes_the_file_on(members[at]) || beginning.contains(at)) continue;
    if (const auto tree = trees.find(members[at].row.neighbourhood()); tree != trees.end()) tree->second.push_back(at);
  }
  Sources chosen;
  const auto above = [](size_t place) { return place == 0 ? 0 : (place - 1) / 2; };
  for (const size_t at : beginning) {
    if (members[at].row.neighbourhood().empty()) continue;
    std::vector<size_t>& tree = trees[members[at].row.neighbourhood()];
    const size_t place = tree.size();
    tree.push_back(at);
    if (place == 0) continue;
    for (const size_t other : {above(place), above(above(place)), place - 1}) {
      const std::string& address = members[tree[other]].row.address();
      // Behind different routers two may have the same address.
      if (address != members[at].row.address() && !std::ranges::contains(chosen[at], address))
        chosen[at].push_back(address);
    }
  }
  return chosen;
}

}  // namespace steppe::rollout
