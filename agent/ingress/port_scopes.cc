#include "agent/ingress/port_scopes.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "agent/ingress/tags/route_tags.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/ports/port_labels.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

using model::PortScope;

// A port of the group that takes TCP connections from other hosts.
struct GroupPort {
  std::string label;
  int64_t number = 0;  // on the node; 0 if it is dynamic
  int64_t inside = 0;  // in the network namespace; 0 if that is the dynamic number
  std::string task = {};  // whose own namespace it leads to; empty for the group's
  bool is_published = false;  // by `ports` of a Compose file
  std::optional<PortScope> scope = {};
};

std::vector<GroupPort> filterable_ports(const schema::TaskGroup& group) {
  if (group.networks().empty() || group.networks(0).mode().starts_with("cni/")) return {};

  const schema::NetworkResource& network = group.networks(0);
  const std::vector<model::PortForward> forwards = model::port_forwards_of(group);
  std::vector<GroupPort> ports;
  for (const auto* declared : {&network.reserved_ports(), &network.dynamic_ports()}) {
    for (const schema::Port& one : *declared) {
      const int64_t number = declared == &network.reserved_ports() ? one.value() : 0;
      GroupPort port{one.label(), number, one.to() > 0 ? one.to() : number};
      port.is_published = std::ranges::contains(forwards, port.label, &model::PortForward::label);

      const auto tcp = std::ranges::find_if(forwards, [&](const model::PortForward& forward) {
        return forward.label == port.label && forward.address.empty() && !forward.is_udp;
      });
      if (tcp != forwards.end()) port.inside = tcp->to;
      else if (port.is_published) continue;

      const auto lister = std::ranges::find_if(group.tasks(), [&](const schema::Task& task) {
        return std::ranges::contains(model::listed_ports(task), port.label);
      });
      if (network.mode() != "bridge" && lister != group.tasks().end()) port.task = lister->name();
      ports.push_back(std::move(port));
    }
  }
  return ports;
}

std::vector<const schema::Service*> services_in(const schema::TaskGroup& group) {
  std::vector<const schema::Service*> services;
  for (const schema::Service& service : group.services()) services.push_back(&service);
  for (const schema::Task& task : group.tasks()) {
    for (const schema::Service& service : task.services()) services.push_back(&service);
  }
  return services;
}

// No other proxy has a use for the service.
bool asks_only_the_ingress(const schema::Service& service) {
  const auto is_for_another = [](const std::string& tag) {
    return is_route_tag(tag) && !is_https_tag(tag) && lower(tag) != "traefik.enable=false";
  };
  return std::ranges::any_of(service.tags(), is_https_tag) && std::ranges::none_of(service.tags(), is_for_another);
}

bool exists_for_the_ingress(const schema::Job& job, const GroupPort& port,
                            const std::vector<const schema::Service*>& services) {
  if (port.number != 0 || port.is_published) return false;
  if (job_settings::kCompose.of(job).is_on() && port.label.starts_with("to_")) return true;

  return std::ranges::all_of(services, [&](const schema::Service* service) {
    return service->port_label() != port.label || asks_only_the_ingress(*service);
  });
}

// `number` is the route's own port, or 0.
bool is_port_of_route(const GroupPort& port, const schema::Service& service, uint16_t number) {
  const int64_t wanted = number != 0 ? number : parse_int(service.port_label()).value_or(0);
  if (wanted == 0) return port.label == service.port_label();

  const bool is_inside = service.address_mode().starts_with("alloc") || service.address_mode() == "driver";
  return wanted == (is_inside ? port.inside : port.number);
}

// Also closes the other ports that lead to the same place.
void close_route(const schema::Service& service, uint16_t number, PortScope scope, std::vector<GroupPort>& ports) {
  for (const GroupPort& routed : ports) {
    if (!is_port_of_route(routed, service, number)) continue;

    for (GroupPort& port : ports) {
      const bool is_alike = port.inside != 0 && port.inside == routed.inside && port.task == routed.task;
      if ((&port == &routed || is_alike) && port.scope != PortScope::kLogin) port.scope = scope;
    }
  }
}

// Only the leader sees the routes of tags with variables. It opens the port again if it refuses them.
bool may_have_unread_login(const std::vector<std::string>& tags) {
  const auto has = [&](std::string_view part) {
    return std::ranges::any_of(tags,
                               [&](const std::string& tag) { return is_route_tag(tag) && lower(tag).contains(part); });
  };
  return has("${") && has(".basicauth.users") && has(".rule") && !has("traefik.enable=false");
}

void close_logins(const schema::Service& service, const std::vector<std::string>& tags, std::vector<GroupPort>& ports) {
  if (may_have_unread_login(tags)) close_route(service, 0, PortScope::kRouted, ports);

  for (const Route& route : routes_of(tags)) {
    if (route.treatment.logins.empty() && !route.needs_login) continue;
    close_route(service, route.port, route.is_enabled ? PortScope::kLogin : PortScope::kRouted, ports);
  }
}

}  // namespace

std::map<std::string, PortScope> port_scopes_of(const schema::Job& job, const schema::TaskGroup& group,
                                                const ServiceFilter& is_served) {
  std::map<std::string, PortScope> scopes = model::private_ports_of(group);
  const std::vector<const schema::Service*> services = services_in(group);
  if (services.empty()) return scopes;

  std::vector<GroupPort> ports = filterable_ports(group);
  for (const schema::Service* service : services) {
    if (is_served && !is_served(*service)) continue;

    const auto own = std::ranges::find(ports, service->port_label(), &GroupPort::label);
    if (own != ports.end() && !own->scope && exists_for_the_ingress(job, *own, services))
      own->scope = PortScope::kRouted;
    for (const auto* tags : {&service->tags(), &service->canary_tags()})
      close_logins(*service, {tags->begin(), tags->end()}, ports);
  }

  for (const GroupPort& port : ports) {
    if (port.scope) scopes.emplace(port.label, *port.scope);
  }
  return scopes;
}

}  // namespace steppe::ingress
