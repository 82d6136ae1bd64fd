#include "agent/server/names/name_clashes.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/schema/job.pb.h"
#include "agent/server/names/declared_names.h"
#include "agent/services/catalog/catalog.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxClashes = 20;

std::string network_mode_of(const schema::TaskGroup& group) {
  return group.networks().empty() || group.networks(0).mode().empty() ? "host" : group.networks(0).mode();
}

bool uses_host_network(const schema::TaskGroup& group, const schema::Task& task) {
  if (!drivers::is_container_driver(task.driver())) return network_mode_of(group) == "host";

  const auto mode = task.config().find("network_mode");
  return mode != task.config().end() && mode->second.text() == "host";
}

bool has_task_on_host_network(const schema::Job& job) {
  return std::ranges::any_of(job.task_groups(), [](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) { return uses_host_network(group, task); });
  });
}

// Reads the namespace's jobs until one is on the host's network.
void search_namespace(const state::Snapshot& snapshot, const std::string& space, HostNetworkJobs& on_host) {
  snapshot.each_job(space + '\0', state::Order::kForward, [&](const state::JobView& job) {
    return job.ns() == space && !on_host.update(snapshot, {space, std::string(job.id())});
  });
}

// A name without a namespace finds Consul's services of all namespaces, and Nomad's of `default`.
struct Offers {
  std::set<std::string> namespaces;
  bool found_by_all = false;

  void add(const std::string& space, const std::string& provider) {
    namespaces.insert(space);
    found_by_all = found_by_all || provider != "nomad" || space == "default";
  }
  void add(const catalog::OffersByNamespace& running) {
    for (const auto& [space, offer] : running) {
      if (offer.direct > 0) add(space, offer.of_consul > 0 ? "consul" : "nomad");
    }
  }
  bool clash() const { return found_by_all && namespaces.size() > 1; }
};

template <class Visit>
void each_service(const schema::Job& job, Visit visit) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Service& service : group.services()) visit(service, network_mode_of(group) == "bridge");

    for (const schema::Task& task : group.tasks()) {
      const bool on_bridge = !uses_host_network(group, task) && !network_mode_of(group).starts_with("cni/");
      for (const schema::Service& service : task.services()) visit(service, on_bridge);
    }
  }
}

std::vector<std::string> address_warnings(const schema::Job& job) {
  std::vector<std::string> warnings;
  each_service(job, [&](const schema::Service& service, bool on_bridge) {
    const std::string& mode = service.address_mode();
    if (!on_bridge || service.has_connect() || !service.address().empty() || (mode != "alloc" && mode != "driver"))
      return;
    warnings.push_back(std::format(
        "service \"{}\": address_mode \"{}\" gives an address on the node's bridge. Other nodes get no answer for it, "
        "unless "
        "each has a bridge_network_subnet of its own and routes to the others. Publish a port to reach it from there",
        service.name(), mode));
  });
  return warnings;
}

}  // namespace

std::string NameClash::cause() const {
  return std::format(
      "the namespaces {} offer the service \"{}\", and tasks on the host's network, such as those of job {}, may get "
      "either's",
      join({namespaces.begin(), namespaces.end()}, " and "), name, unknown_asker);
}

bool HostNetworkJobs::update(const state::Snapshot& snapshot, const state::JobName& name) {
  const std::string first = in_any({name.space});
  const auto job = snapshot.job(name.space, name.id);
  if (job && job->status() != state::JobStatus::kDead && has_task_on_host_network(job->decode())) jobs_.insert(name);
  else jobs_.erase(name);
  return in_any({name.space}) != first;
}

std::string HostNetworkJobs::in_any(const std::set<std::string>& spaces) const {
  for (const std::string& space : spaces) {
    const auto first = jobs_.lower_bound({space, ""});
    if (first != jobs_.end() && first->space == space) return first->id;
  }
  return "";
}

std::vector<NameClash> name_clashes(const catalog::Catalog& catalog, const HostNetworkJobs& on_host) {
  std::vector<NameClash> clashes;
  for (const std::string& name : catalog.shared_names()) {
    if (clashes.size() == kMaxClashes) break;
    Offers its;
    its.add(catalog.offers(name));
    if (!its.clash()) continue;

    std::string asker = on_host.in_any(its.namespaces);
    if (!asker.empty()) clashes.push_back({name, its.namespaces, std::move(asker)});
  }
  return clashes;
}

std::vector<std::string> name_warnings(const state::Snapshot& snapshot,
                                       const std::function<const catalog::Catalog&()>& catalog,
                                       const schema::Job& job) {
  std::vector<std::string> warnings = address_warnings(job);
  if (!catalog) return warnings;

  std::map<std::string, Offers> offers;
  each_service(job, [&](const schema::Service& service, bool) {
    offers[lower(service.name())].add(job.namespace_(), service.provider());
  });

  HostNetworkJobs on_host;
  std::set<std::string> searched;
  const auto asker_in = [&](const std::set<std::string>& spaces) {
    for (const std::string& space : spaces) {
      if (searched.insert(space).second) search_namespace(snapshot, space, on_host);
    }
    return on_host.in_any(spaces);
  };

  for (auto& [name, its] : offers) {
    its.add(catalog().offers(name));
    if (!its.clash()) continue;

    const NameClash clash{name, its.namespaces, has_task_on_host_network(job) ? job.id() : asker_in(its.namespaces)};
    if (!clash.unknown_asker.empty())
      warnings.push_back(std::format("{}. Ask for {}", clash.cause(), clash.full_name()));
  }
  return warnings;
}

}  // namespace steppe::server
