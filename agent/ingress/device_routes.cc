#include "agent/ingress/device_routes.h"

#include <algorithm>
#include <format>
#include <map>

namespace steppe::ingress {
namespace {

using SpaceAndHost = std::pair<std::string, std::string>;

bool has_patterns(const AskingJob& job, const std::string& service) {
  return std::ranges::any_of(job.declared.services, [&](const Declared::Service& one) {
    return one.name == service && !one.device_patterns.empty();
  });
}

// The node has filled its own idea of its name into the tags.
void drop_reported_names(AskingJob& job) {
  for (Instance& instance : job.instances) {
    const bool is_of_device = has_patterns(job, instance.service);
    std::erase_if(instance.routes, [&](const Route& route) {
      const auto declares = [&](const Declared::Service& one) {
        return one.name == instance.service && std::ranges::contains(one.routes, route);
      };
      return route.is_pattern() || (is_of_device && std::ranges::none_of(job.declared.services, declares));
    });
  }
}

// Whoever joins a device chooses its name, and must not get a job's that way.
std::set<SpaceAndHost> hosts_of_jobs(const std::vector<AskingJob>& jobs, const Rows& before) {
  std::set<SpaceAndHost> held, hosts;
  for (const auto& [id, row] : before) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.device().empty() && route.state() != route_state::kRefused)
        held.emplace(row.namespace_(), route.host());
    }
  }

  for (const AskingJob& job : jobs) {
    for (const Declared::Service& service : job.declared.services) {
      for (const Route& route : service.routes) hosts.emplace(job.space, route.host);
    }
    for (const Instance& instance : job.instances) {
      for (const Route& route : instance.routes) {
        if (held.contains({job.space, route.host})) hosts.emplace(job.space, route.host);
      }
    }
  }
  return hosts;
}

void add_login(const AskingJob& job, const Device& device, Route& route) {
  if (!route.treatment.logins.empty() || (!device.login && !route.needs_login)) return;

  route.treatment.logins = logins_in(device.login.value_or(""));
  if (!route.treatment.logins.empty()) return;

  route.closes = Closes::kPath;
  route.refusal =
      device.login
          ? std::format("its device's {} is not USER:HASH, with a bcrypt hash and no quotes", kLoginItem)
          : std::format("neither nomad/nodes/{0} nor nomad/nodes/{0}/{1} has {2}", device.name, job.id, kLoginItem);
}

class DeviceNames {
 public:
  explicit DeviceNames(std::set<SpaceAndHost> of_jobs) : of_jobs_(std::move(of_jobs)) {}

  Route route_for(const AskingJob& job, const Route& pattern, const Device& device) {
    if (++count_ > kMaxDeviceRoutes)
      return {.refusal = std::format("all devices together can have {} routes", kMaxDeviceRoutes)};

    Route route = route_of_device(pattern, device.name);
    route.device_id = device.node_id;
    if (route.host.empty()) return route;

    const SpaceAndHost name{job.space, route.host};
    if (of_jobs_.contains(name)) return refused(route, "a route that is no device's has that name");
    if (owners_.try_emplace(name, device.node_id).first->second != device.node_id)
      return refused(route, "another node has the same name");

    if (route.refusal.empty()) add_login(job, device, route);
    return route;
  }

  bool is_of_device(const AskingJob& job, const Route& route) const {
    return owners_.contains({job.space, route.host});
  }

 private:
  static Route refused(const Route& route, std::string why) {
    return {.host = route.host, .path = route.path, .refusal = std::move(why), .device = route.device};
  }

  const std::set<SpaceAndHost> of_jobs_;
  std::map<SpaceAndHost, std::string> owners_;
  size_t count_ = 0;
};

void expand_patterns(AskingJob& job, const std::vector<Device>& devices, DeviceNames& names) {
  std::multimap<std::string_view, Instance*> by_node;
  for (Instance& instance : job.instances) by_node.emplace(instance.node_id, &instance);

  for (const Device& device : devices) {
    const auto [first, last] = by_node.equal_range(device.node_id);
    for (const Declared::Service& service : job.declared.services) {
      if (!device.groups.contains(service.group)) continue;

      for (const Route& pattern : service.device_patterns) {
        const Route route = names.route_for(job, pattern, device);
        job.device_routes.push_back({service.name, route, device.is_online, device.keeps_socket});
        for (auto at = first; at != last; ++at) {
          if (at->second->service == service.name && route.refusal.empty()) at->second->routes.push_back(route);
        }
      }
    }
  }
}

}  // namespace

void add_device_routes(std::vector<AskingJob>& jobs, const DevicesOfJob& devices_of, const Rows& before) {
  std::ranges::for_each(jobs, drop_reported_names);
  if (std::ranges::none_of(jobs, &Declared::has_device_patterns, &AskingJob::declared)) return;

  std::ranges::stable_sort(jobs, {}, &AskingJob::create_index);
  DeviceNames names(hosts_of_jobs(jobs, before));
  for (AskingJob& job : jobs) {
    if (job.declared.has_device_patterns()) expand_patterns(job, devices_of(job), names);
  }

  // A node may report any tag, and would get another device's visitors with their passwords.
  for (AskingJob& job : jobs) {
    for (Instance& instance : job.instances) {
      for (Route& route : instance.routes) {
        if (route.device.empty() && names.is_of_device(job, route))
          route = {.host = route.host, .path = route.path, .refusal = "a device has that name"};
      }
    }
  }
}

}  // namespace steppe::ingress
