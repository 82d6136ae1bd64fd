#include "agent/ingress/failing_names.h"

#include <algorithm>
#include <utility>

namespace steppe::ingress {
namespace {

// Each with the last change of a job that asks for it.
std::map<std::string, uint64_t> hosts_refused_by_authority(const Rows& rows) {
  std::map<std::string, uint64_t> hosts;
  for (const auto& [id, row] : rows) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.probe().certificate() == certificate_state::kMissing && !route.probe().problem_type().empty())
        hosts[route.host()] = std::max(hosts[route.host()], row.job_modify_index());
    }
  }
  return hosts;
}

}  // namespace

std::set<std::string> FailingNames::withhold(const RouteTable& table, const std::string& run, MonoTime now) {
  const std::map<std::string, uint64_t> failing = hosts_refused_by_authority(table.rows);
  std::erase_if(names_, [&](const auto& entry) { return !failing.contains(entry.first); });

  const bool has_started = std::exchange(run_, run) != run;
  bool reloads = std::exchange(sites_, table.sites) != table.sites;
  for (const auto& [host, index] : failing) {
    Name& name = names_.try_emplace(host, Name{index, false, now}).first->second;
    if (!has_started && name.job_modify_index == index && !(name.is_withheld && name.until <= now)) continue;

    reloads = reloads || name.is_withheld;
    name = {index, false, now + kTimeToOrder};
  }

  std::set<std::string> withheld;
  for (auto& [host, name] : names_) {
    if (reloads && !name.is_withheld && name.until <= now) name = {name.job_modify_index, true, now + kPause};
    if (name.is_withheld) withheld.insert(host);
  }
  return withheld;
}

bool FailingNames::is_due(MonoTime now) const {
  return std::ranges::any_of(names_,
                             [&](const auto& entry) { return entry.second.is_withheld && entry.second.until <= now; });
}

}  // namespace steppe::ingress
