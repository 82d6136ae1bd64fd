#include "agent/ingress/observed_routes.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::ingress {
namespace {

using model::PortScope;

using Seen = Observation::Result;
using RouteKey = std::tuple<std::string_view, std::string_view, std::string_view>;  // service, host and path

constexpr size_t kMaxNamedInstances = 3;
constexpr const char* kOfflineText = "its device is offline";

struct Backend {
  const Instance* instance;
  const Route* route;

  uint16_t port() const { return instance->port_of(*route); }
  std::string address() const { return instance->address_of(*route); }
  std::string key() const { return target_key(instance->alloc_id, port()); }
  std::string place() const { return std::format("port {} of node {}", port(), instance->node_name); }
};

// A job's instances and devices by their routes.
class Backends {
 public:
  explicit Backends(const AskingJob& job) {
    for (const Instance& instance : job.instances) {
      for (const Route& route : instance.routes)
        by_route_[{instance.service, route.host, route.path}].push_back({&instance, &route});
    }
    for (const DeviceRoute& one : job.device_routes) {
      if (!one.is_online) offline_.insert(one.route.host);
    }
  }

  std::vector<Backend> of(const schema::IngressRoute& route) const {
    const auto found = by_route_.find({route.service(), route.host(), route.path()});
    return found == by_route_.end() ? std::vector<Backend>() : found->second;
  }
  bool is_offline(const schema::IngressRoute& route) const { return offline_.contains(route.host()); }

 private:
  std::map<RouteKey, std::vector<Backend>> by_route_;
  std::set<std::string_view> offline_;
};

// By target_key().
std::map<std::string, const schema::IngressRelay*> relays_in(const Rows& rows) {
  std::map<std::string, const schema::IngressRelay*> relays;
  for (const auto& [id, row] : rows) {
    for (const schema::IngressRoute& route : row.routes()) {
      for (const schema::IngressRelay& one : route.relays()) relays[target_key(one.alloc_id(), one.port())] = &one;
    }
  }
  return relays;
}

// The node connects only to its allocation's own ports.
bool can_relay(const Instance& instance, const IngressFacts& facts) {
  const auto has_own_port = [&](const Route& route) {
    return std::ranges::contains(instance.node_ports, instance.port_of(route), &NodePort::number);
  };
  return facts.relays && instance.node_relays && kernel::IpAddress::parse(instance.address).ok() &&
         !instance.routes.empty() && std::ranges::all_of(instance.routes, has_own_port);
}

// Seen from the ingress, a private address may be another machine's, and its answer would pass for the instance's. A
// dynamic port makes that unlikely, unless the other machine is a node too.
bool may_be_another_host(const Instance& instance, const IngressFacts& facts) {
  if (instance.node_name == facts.node_name) return false;
  if (instance.address_is_shared) return true;

  const auto is_static = [&](const Route& route) {
    return !std::ranges::find(instance.node_ports, instance.port_of(route), &NodePort::number)->is_dynamic;
  };
  const auto has_address = [address = *kernel::IpAddress::parse(instance.address)](std::string_view range) {
    return kernel::IpPrefix::parse(range)->contains(address);
  };
  return instance.node_is_edge && std::ranges::any_of(instance.routes, is_static) &&
         std::ranges::any_of(split(kPrivateRanges, ' '), has_address);
}

std::string first_few(std::vector<std::string> texts) {
  const size_t count = texts.size();
  texts.resize(std::min(count, kMaxNamedInstances));
  return join(texts, ", ") + (count > texts.size() ? std::format(", and {} more", count - texts.size()) : "");
}

void set_reach(schema::IngressRoute& route, std::string_view reach, const std::string& obstacle) {
  route.set_reach(std::string(reach));
  route.set_obstacle(obstacle);
}

void observe_instances(schema::IngressRoute& route, const std::vector<Backend>& backends, const IngressFacts& facts,
                       const Observations& observations) {
  std::vector<std::string> unhealthy, blocked, mute;
  std::set<Seen> seen;
  bool is_untried = false;
  for (const Backend& backend : backends) {
    const auto found = observations.find(backend.key());
    if (!backend.instance->is_healthy) {
      unhealthy.push_back(backend.place());
    } else if (found == observations.end()) {
      is_untried = true;
    } else {
      const Observation& one = found->second;
      seen.insert(one.result);
      if (!one.cause.empty())
        (one.result == Seen::kNoHttp ? mute : blocked).push_back(std::format("{} ({})", backend.place(), one.cause));
    }
  }

  std::vector<std::string> faults;
  if (!blocked.empty()) faults.push_back("cannot connect to " + first_few(blocked));
  if (!mute.empty()) faults.push_back("gets no answer in HTTP from " + first_few(mute));
  const std::string obstacle =
      faults.empty() ? "" : std::format("the ingress on node {} {}", facts.node_name, join(faults, ", and "));

  if (seen.contains(Seen::kAnswered)) set_reach(route, reach_state::kReached, obstacle);
  else if (is_untried) set_reach(route, reach_state::kUntried, "");
  else if (seen.contains(Seen::kUnknown)) set_reach(route, "", obstacle);
  else if (seen.contains(Seen::kNodeAbsent) && !route.device().empty())
    set_reach(route, reach_state::kOffline, kOfflineText);
  else if (!blocked.empty()) set_reach(route, reach_state::kBlocked, obstacle);
  else if (!mute.empty()) set_reach(route, reach_state::kNoHttp, obstacle);
  else if (unhealthy.empty()) set_reach(route, reach_state::kUnhealthy, "no healthy instance: none runs");
  else set_reach(route, reach_state::kUnhealthy, "no healthy instance: a check fails for " + first_few(unhealthy));
}

void list_relays(const AskingJob& job, const std::vector<Backend>& backends, const Observations& observations,
                 schema::IngressRoute& route) {
  for (const Backend& backend : backends) {
    const Instance& instance = *backend.instance;
    if (!instance.is_healthy || instance.way == Way::kCaddy) continue;
    if (std::cmp_equal(route.relays_size(), kMaxUpstreams)) return;

    schema::IngressRelay& relay = *route.add_relays();
    relay.set_socket(socket_name(job, instance.service, *backend.route, &instance));
    relay.set_node_id(instance.node_id);
    relay.set_alloc_id(instance.alloc_id);
    relay.set_port(backend.port());
    if (instance.way == Way::kAgent) relay.set_direct(backend.address());
    else route.set_relayed(true);

    const auto found = observations.find(backend.key());
    relay.set_has_answered(found != observations.end() && found->second.result == Seen::kAnswered);
  }
}

// The routes that have been tried.
std::map<RouteKey, const schema::IngressRoute*> tried_routes(const Rows& rows, const std::string& id) {
  std::map<RouteKey, const schema::IngressRoute*> tried;
  if (!rows.contains(id)) return tried;

  for (const schema::IngressRoute& old : rows.at(id).routes()) {
    if (old.reach() == reach_state::kReached || old.reach() == reach_state::kBlocked ||
        old.reach() == reach_state::kNoHttp)
      tried[{old.service(), old.host(), old.path()}] = &old;
  }
  return tried;
}

struct Bypass {
  std::string_view cause;
  std::string text;
};

// The cause is empty if only the ingress gets in, or the job has chosen whom the port admits.
Bypass bypass_at(const Backend& backend, const IngressFacts& facts) {
  const std::vector<NodePort>& ports = backend.instance->node_ports;
  const auto port = std::ranges::find(ports, backend.port(), &NodePort::number);
  if (port == ports.end())
    return {bypass_cause::kPort, to_utf8(backend.address().substr(0, 100)) + " is not one of its group's ports"};
  if (!port->scope) return {bypass_cause::kPort, backend.place() + " is open"};
  if (port->scope == PortScope::kOpen || port->scope == PortScope::kMembers) return {};

  if (!backend.instance->node_guards)
    return {bypass_cause::kNode, backend.place() + " is open, since that node does not filter it"};
  if (facts.unmarked_node.empty()) return {};
  return {bypass_cause::kIngress, std::format("{} admits all tasks of node {}", backend.place(), facts.unmarked_node)};
}

void observe_login(schema::IngressRoute& route, const std::vector<Backend>& backends, const IngressFacts& facts) {
  if (std::ranges::all_of(backends, [](const Backend& one) { return one.route->treatment.logins.empty(); })) return;

  std::vector<std::string> texts;
  for (const Backend& backend : backends) {
    Bypass bypass = bypass_at(backend, facts);
    if (bypass.cause.empty()) continue;

    texts.push_back(std::move(bypass.text));
    route.set_bypass_cause(std::string(bypass.cause));
  }
  route.set_bypass(first_few(std::move(texts)));
}

bool is_told_to_caddy(const schema::IngressRoute& route) {
  if (route.waits_until_ns() != 0) return false;
  return route.state() == route_state::kServed || route.state() == route_state::kPending ||
         route.state() == route_state::kFailed;
}

}  // namespace

std::set<std::string> unserved_services(const schema::IngressRoutes& row) {
  std::set<std::string> services;
  for (const schema::IngressRoute& route : row.routes()) {
    if (route.state() == route_state::kRefused || route.state() == route_state::kTaken)
      services.insert(route.service());
  }
  for (const schema::IngressRoute& route : row.routes()) {
    if (is_told_to_caddy(route) || route.waits_until_ns() != 0) services.erase(route.service());
  }
  return services;
}

void choose_ways(std::vector<AskingJob>& jobs, const Rows& before, const IngressFacts& facts,
                 const Observations& observations) {
  const auto stored = relays_in(before);
  std::set<std::string_view> relayed_nodes;
  for (const auto& [key, relay] : stored) {
    if (relay->direct().empty()) relayed_nodes.insert(relay->node_id());
  }

  // Until a connection has been made, the way that has worked for its node is the better guess. For an edge node the
  // relay is, since that works wherever the node is.
  const auto is_relayed = [&](const Instance& instance, const Route& route) {
    const std::string key = target_key(instance.alloc_id, instance.port_of(route));
    const auto found = observations.find(key);
    if (found != observations.end() && found->second.is_relayed) return *found->second.is_relayed;
    if (!instance.node_is_edge) return relayed_nodes.contains(instance.node_id);
    return !stored.contains(key) || stored.at(key)->direct() != instance.address_of(route);
  };

  for (AskingJob& job : jobs) {
    for (Instance& instance : job.instances) {
      if (!can_relay(instance, facts)) continue;

      const bool needs_relay = may_be_another_host(instance, facts) ||
                               std::ranges::any_of(instance.routes, std::bind_front(is_relayed, std::cref(instance)));
      instance.way = needs_relay ? Way::kRelay : instance.node_is_edge ? Way::kAgent : Way::kCaddy;
    }
  }
}

std::map<std::string, ProbeTarget> targets_to_try(const std::vector<AskingJob>& jobs, const Rows& rows,
                                                  const Rows& before, const IngressFacts& facts) {
  const auto stored = relays_in(before);
  const auto target_of = [&](const Backend& backend) {
    const Instance& instance = *backend.instance;
    ProbeTarget target{backend.address(), backend.route->host, instance.alloc_id, backend.port()};
    target.tries_relay = can_relay(instance, facts);
    target.tries_direct = !target.tries_relay || !may_be_another_host(instance, facts);
    target.is_quiet = target.tries_relay && instance.node_is_edge;

    const auto relay = stored.find(backend.key());
    if (target.is_quiet && relay != stored.end() && relay->second->has_answered())
      target.stored = Observation{.result = Seen::kAnswered, .is_relayed = instance.way == Way::kRelay};
    return target;
  };

  std::map<std::string, ProbeTarget> targets;
  for (const AskingJob& job : jobs) {
    const auto row = rows.find(job.space + "/" + job.id);
    if (row == rows.end()) continue;

    const Backends backends(job);
    for (const schema::IngressRoute& route : row->second.routes()) {
      for (const Backend& backend : backends.of(route)) {
        if (is_told_to_caddy(route) && backend.instance->is_healthy && !targets.contains(backend.key()))
          targets.emplace(backend.key(), target_of(backend));
      }
    }
  }
  return targets;
}

void refuse_foreign_ports(std::vector<AskingJob>& jobs, const IngressFacts& facts) {
  std::multimap<uint16_t, std::pair<const AskingJob*, const NodePort*>> guarded;
  for (const AskingJob& job : jobs) {
    for (const Instance& instance : job.instances) {
      for (const NodePort& port : instance.node_ports) {
        const bool follows_route = port.scope == PortScope::kRouted || port.scope == PortScope::kLogin;
        if (port.scope == PortScope::kIngress || (follows_route && facts.closes_label_ports))
          guarded.emplace(port.number, std::pair(&job, &port));
      }
    }
  }

  // A node has many names and addresses, so the number alone decides. Not so for a static port, or a job that took
  // port 80 would close the routes of others.
  const auto is_foreign = [&](const AskingJob& job, const Instance& instance, uint16_t number) {
    const auto is_own = [&](const NodePort& port) { return port.number == number && port.address == instance.address; };
    const auto [first, last] = guarded.equal_range(number);
    return std::ranges::none_of(instance.node_ports, is_own) && std::any_of(first, last, [&](const auto& entry) {
             const auto [owner, port] = entry.second;
             return owner->space != job.space && (port->is_dynamic || port->address == instance.address);
           });
  };
  for (AskingJob& job : jobs) {
    for (Instance& instance : job.instances) {
      for (Route& route : instance.routes) {
        if (!is_foreign(job, instance, instance.port_of(route))) continue;
        route.refusal = std::format("port {} is a private port of another namespace", instance.port_of(route));
        route.closes = std::max(route.closes, Closes::kPath);
      }
    }
  }
}

void observe_routes(Rows& rows, const Rows& before, const std::vector<AskingJob>& jobs, const IngressFacts& facts,
                    const Observations& observations) {
  for (const AskingJob& job : jobs) {
    const auto row = rows.find(job.space + "/" + job.id);
    if (row == rows.end()) continue;

    const Backends all(job);
    const auto tried = tried_routes(before, row->first);
    for (schema::IngressRoute& route : *row->second.mutable_routes()) {
      if (!is_told_to_caddy(route)) continue;

      const std::vector<Backend> backends = all.of(route);
      list_relays(job, backends, observations, route);
      if (facts.closes_label_ports) observe_login(route, backends, facts);

      const auto is_wanted = [&](const Declared::Service& service) {
        return !service.has_count_zero && (service.name == route.service() || service.name.contains("${"));
      };
      if (backends.empty() && std::ranges::none_of(job.declared.services, is_wanted))
        set_reach(route, reach_state::kIdle, "no healthy instance: its group's count is 0");
      else if (all.is_offline(route)) set_reach(route, reach_state::kOffline, kOfflineText);
      else if (!facts.outage.empty()) set_reach(route, reach_state::kBlocked, facts.outage);
      else observe_instances(route, backends, facts, observations);

      const auto old = tried.find({route.service(), route.host(), route.path()});
      if (route.reach() == reach_state::kUntried && old != tried.end())
        set_reach(route, old->second->reach(), old->second->obstacle());
    }
  }
}

void show_observed_state(schema::IngressRoute& route) {
  route.clear_relays();
  if (route.state() != route_state::kServed || route.reach().empty() || route.reach() == reach_state::kReached) return;

  const bool is_untried = route.reach() == reach_state::kUntried;
  const std::string_view fault =
      route.reach() == reach_state::kOffline ? route_state::kOffline : route_state::kUnreachable;
  route.set_state(std::string(is_untried ? route_state::kPending : fault));
  route.set_refusal(is_untried ? "no instance has been tried yet" : route.obstacle());
}

}  // namespace steppe::ingress
