#include "agent/ingress/observed_routes.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::ingress {
namespace {

using model::PortScope;

constexpr size_t kMaxNamedInstances = 3;

struct Backend {
  const Instance* instance;
  const Route* route;

  uint16_t port() const { return instance->port_of(*route); }
  std::string address() const {
    const std::string& host = instance->address;
    return host.contains(':') ? std::format("[{}]:{}", host, port()) : std::format("{}:{}", host, port());
  }
  std::string place() const { return std::format("port {} of node {}", port(), instance->node_name); }
};

std::vector<Backend> backends_of(const AskingJob& job, const schema::IngressRoute& route) {
  std::vector<Backend> backends;
  for (const Instance& instance : job.instances) {
    for (const Route& own : instance.routes) {
      if (instance.service == route.service() && own.host == route.host() && own.path == route.path())
        backends.push_back({&instance, &own});
    }
  }
  return backends;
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
                       const Connections& connections) {
  std::vector<std::string> unhealthy, blocked;
  bool is_reached = false, is_untried = false, is_unobserved = false;
  for (const Backend& backend : backends) {
    const auto found = connections.find(backend.address());
    const std::optional<std::string> failure = found == connections.end() ? std::nullopt : found->second;
    if (!backend.instance->is_healthy) unhealthy.push_back(backend.place());
    else if (found == connections.end()) is_untried = true;
    else if (!failure) is_unobserved = true;
    else if (failure->empty()) is_reached = true;
    else blocked.push_back(std::format("{} ({})", backend.place(), *failure));
  }

  const std::string obstacle =
      blocked.empty() ? ""
                      : std::format("the ingress on node {} cannot connect to {}", facts.node_name, first_few(blocked));
  if (is_reached) set_reach(route, reach_state::kReached, obstacle);
  else if (is_untried) set_reach(route, reach_state::kUntried, "");
  else if (is_unobserved) set_reach(route, "", obstacle);
  else if (!blocked.empty()) set_reach(route, reach_state::kBlocked, obstacle);
  else if (unhealthy.empty()) set_reach(route, reach_state::kUnhealthy, "no healthy instance: none runs");
  else set_reach(route, reach_state::kUnhealthy, "no healthy instance: a check fails for " + first_few(unhealthy));
}

void keep_last_reach(schema::IngressRoute& route, const schema::IngressRoutes& before) {
  for (const schema::IngressRoute& old : before.routes()) {
    if (old.host() == route.host() && old.path() == route.path() && old.service() == route.service() &&
        (old.reach() == reach_state::kReached || old.reach() == reach_state::kBlocked))
      set_reach(route, old.reach(), old.obstacle());
  }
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
    if (is_told_to_caddy(route)) services.erase(route.service());
  }
  return services;
}

std::set<std::string> addresses_to_try(const std::vector<AskingJob>& jobs, const Rows& rows) {
  std::set<std::string> addresses;
  for (const AskingJob& job : jobs) {
    const auto row = rows.find(job.space + "/" + job.id);
    if (row == rows.end()) continue;

    for (const schema::IngressRoute& route : row->second.routes()) {
      for (const Backend& backend : backends_of(job, route)) {
        if (is_told_to_caddy(route) && backend.instance->is_healthy) addresses.insert(backend.address());
      }
    }
  }
  return addresses;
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
                    const Connections& connections) {
  for (const AskingJob& job : jobs) {
    const auto row = rows.find(job.space + "/" + job.id);
    if (row == rows.end()) continue;

    for (schema::IngressRoute& route : *row->second.mutable_routes()) {
      if (!is_told_to_caddy(route)) continue;

      const std::vector<Backend> backends = backends_of(job, route);
      if (facts.closes_label_ports) observe_login(route, backends, facts);

      const auto is_wanted = [&](const Declared::Service& service) {
        return !service.has_count_zero && (service.name == route.service() || service.name.contains("${"));
      };
      if (backends.empty() && std::ranges::none_of(job.declared.services, is_wanted))
        set_reach(route, reach_state::kIdle, "no healthy instance: its group's count is 0");
      else if (!facts.outage.empty()) set_reach(route, reach_state::kBlocked, facts.outage);
      else observe_instances(route, backends, facts, connections);

      if (route.reach() == reach_state::kUntried && before.contains(row->first))
        keep_last_reach(route, before.at(row->first));
    }
  }
}

void show_observed_state(schema::IngressRoute& route) {
  if (route.state() != route_state::kServed || route.reach().empty() || route.reach() == reach_state::kReached) return;

  const bool is_untried = route.reach() == reach_state::kUntried;
  route.set_state(std::string(is_untried ? route_state::kPending : route_state::kUnreachable));
  route.set_refusal(is_untried ? "no instance has been tried yet" : route.obstacle());
}

}  // namespace steppe::ingress
