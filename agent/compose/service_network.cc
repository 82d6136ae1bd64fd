// A service's networks, names, ports, routes, and the services that it waits for.
#include <algorithm>
#include <format>

#include "agent/compose/service.h"
#include "agent/ingress/tags/route_tags.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxRoutedPorts = 100, kMaxRouteBytes = 256 << 10;

uint16_t port_number(std::string_view text) {
  const uint64_t number = parse_uint(text).value_or(0);
  return number > 65535 ? 0 : static_cast<uint16_t>(number);
}

bool is_network_name(std::string_view name) {
  return !name.empty() && name.size() <= 253 && std::ranges::all_of(name, [](unsigned char c) {
    return c < 128 && (std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.');
  });
}

void add_alias(Translator& all, Service& service, const Node& at, const std::string& name, const std::string& network) {
  if (!is_network_name(name))
    all.report.refuse(at, std::format("\"{}\" cannot be looked up: a name has letters, digits and -_.", name));
  if (name != service.group) service.aliases.push_back(network.empty() ? name : network + ":" + name);
}

void read_declared_network(Translator& all, const Node* declared) {
  if (declared == nullptr || !all.may_copy(*declared, *declared)) return;

  Keys keys(declared, all.report);
  for (const char* key : {"name", "enable_ipv4"}) keys.take(key);
  const Node* driver = keys.scalar("driver");
  if (driver != nullptr && driver->text == "overlay") all.report.no_effect(*driver, "the project runs on one node");
  else if (driver != nullptr && driver->text != "bridge")
    all.report.refuse(*driver, "write bridge, or give the service network_mode: host");

  if (keys.flag("internal"))
    all.report.no_effect(*declared->find("internal"), "its services CAN open connections to the outside");
  if (const Node* external = keys.take("external"); external != nullptr && external->text != "false")
    all.report.no_effect(*external, "only this project's services are on it; reach others by their published ports");
  keys.no_effect({{"attachable", "only this project's services are on it"},
                  {"driver_opts", "the node configures its bridge"},
                  {"enable_ipv6", "the node configures its bridge"},
                  {"ipam", "the node gives out the addresses"},
                  {"labels", "networks have none"}});
}

void read_networks(Translator& all, Service& service, Keys& service_keys) {
  constexpr std::string_view kByName = "the node gives out the addresses: remove it, and reach the service by its name";
  for (const Node& entry : service_keys.entries("networks")) {
    const Node* declared = all.declared("networks", entry.key);
    if (declared == nullptr && entry.key != "default")
      all.report.refuse(entry, std::format("declare \"{}\" below the file's networks", entry.key));
    if (!is_network_name(entry.key)) {
      all.report.refuse(entry, "a network's name has letters, digits and -_.");
      continue;
    }

    read_declared_network(all, declared);
    service.networks.push_back(entry.key);

    Keys keys(&entry, all.report);
    for (const std::string& alias : keys.texts("aliases")) add_alias(all, service, entry, alias, entry.key);
    constexpr std::string_view kOneInterface = "a service has one interface";
    keys.no_effect({{"interface_name", kOneInterface},
                    {"priority", kOneInterface},
                    {"gw_priority", kOneInterface},
                    {"driver_opts", kOneInterface}});
    keys.refuse(
        {{"ipv4_address", kByName}, {"ipv6_address", kByName}, {"link_local_ips", kByName}, {"mac_address", kByName}});
  }
  if (service.networks.empty()) read_declared_network(all, all.declared("networks", "default"));
  service_keys.refuse({{"mac_address", kByName}});
}

void read_names(Translator& all, Service& service, Keys& keys) {
  add_alias(all, service, service.node, service.node.key, "");
  if (const Node* name = keys.scalar("container_name"); name != nullptr && !name->text.empty())
    add_alias(all, service, *name, name->text, "");
  if (const Node* name = keys.scalar("hostname"); name != nullptr && !name->text.empty()) {
    add_alias(all, service, *name, name->text, "");
    if (service.network_mode == "bridge" && service.name == service.group) service.hostname = name->text;
    else if (service.node.text_at("uts") != "host") service.config.set("hostname", hcl_config_text(name->text));
  }

  const auto set_list = [&](const char* key, const char* ours) {
    std::vector<std::string> values = keys.texts(key);
    std::ranges::transform(values, values.begin(), hcl_config_text);
    if (!values.empty()) service.config.set(ours, hcl_list(values));
  };
  for (const Node& entry : keys.list("extra_hosts")) {
    const std::string address = entry.text.substr(entry.text.find(':') + 1);
    if (!entry.text.contains(':') || (address != "host-gateway" && !kernel::IpAddress::parse(address).ok()))
      all.report.refuse(entry, "write NAME:ADDRESS, with an IP address or host-gateway");
  }
  set_list("extra_hosts", "extra_hosts");
  set_list("dns_search", "dns_search_domains");
  set_list("dns_opt", "dns_options");

  const bool is_alone =
      std::ranges::all_of(all.services, [&](const Service& other) { return other.group == service.group; });
  if (is_alone || service.network_mode == "host") set_list("dns", "dns_servers");
  else keys.no_effect({{"dns", "the node's name server answers for the other services, and forwards the rest"}});
  keys.no_effect({{"domainname", "write the whole name in hostname"},
                  {"external_links", "reach other projects by their published ports"}});
}

void read_port(Translator& all, Service& service, const Node& item) {
  Keys keys(&item, all.report);
  for (const char* key : {"name", "mode", "app_protocol"}) keys.take(key);
  const std::string address = keys.text("host_ip"), protocol = keys.text("protocol"),
                    published = keys.text("published");
  const std::string_view first = split(published, '-')[0];
  const PublishedPort port{&item, port_number(first), port_number(keys.text("target"))};

  if (port.target == 0 || (port.host == 0 && !first.empty() && first != "0")) {
    all.report.refuse(item, "a port is a number from 1 to 65535");
  } else if (!protocol.empty() && protocol != "tcp" && protocol != "udp") {
    all.report.refuse(item, "only tcp and udp are forwarded: use network_mode: host");
  } else if (service.network_mode != "bridge") {
    all.report.no_effect(item, "with this network_mode no port is forwarded");
  } else if (address.starts_with("127.") || address == "::1" || address == "localhost") {
    all.report.no_effect(item, std::format("port {} is for the host's loopback, so it is not published; use `alloc "
                                           "port-forward`, or the label steppe.https",
                                           port.target));
  } else if (!address.empty() && address != "0.0.0.0" && address != "::") {
    all.report.refuse(item,
                      "the project may run on any node: remove the address to publish the port on all of that node's");
  } else {
    if (published.contains('-'))
      all.report.note(item, std::format("it gets port {}, the first of the range", port.host));
    service.ports.push_back(port);
  }
}

// Returns the port that a route leads to if none is written, or 0.
uint16_t only_port(const Service& service) {
  std::set<uint16_t> ports;
  for (const char* key : {"ports", "expose"}) {
    const Node* list = service.node.find(key);
    for (size_t i = 0; list != nullptr && i < list->items.size(); ++i) {
      const Node& item = list->items[i];
      ports.insert(port_number(item.is_map() ? item.text_at("target") : std::string(split(item.text, '/')[0])));
    }
  }
  return ports.size() == 1 ? *ports.begin() : 0;
}

// A short rule can stand for many routes, and an alias repeats it for each service.
std::vector<ingress::Route> read_routes(Translator& all, const Node& at, const std::vector<std::string>& tags) {
  for (const std::string& tag : tags) all.route_bytes += tag.size();
  if (all.route_bytes <= kMaxRouteBytes) return ingress::routes_of(tags);

  all.report.refuse(at, "the project's labels for routes have more than 256 KiB");
  return {};
}

void add_routed(Service& service, const Node& at, uint16_t port, const std::vector<std::string>& tags) {
  auto found = std::ranges::find(service.routed, port, &Routed::port);
  if (found == service.routed.end()) found = service.routed.insert(found, Routed{&at, port});
  found->tags.insert(found->tags.end(), tags.begin(), tags.end());
}

// steppe.https: HOST[:PORT][/PATH], ...
void read_https_label(Translator& all, Service& service, const Node& label) {
  if (label.text.size() > ingress::kMaxTagBytes) return all.report.refuse(label, "the label has more than 16 KiB");

  std::map<uint16_t, std::vector<std::string>> by_port;
  const uint16_t usual_port = only_port(service);
  for (std::string_view address : split(label.text, ',')) {
    address = trim(address);
    const size_t slash = std::min(address.find('/'), address.size()), colon = std::min(address.find(':'), slash);
    const uint16_t port = colon == slash ? usual_port : port_number(address.substr(colon + 1, slash - colon - 1));
    if (port == 0)
      return all.report.refuse(label, "write the name with the container's port, as in app.example.org:8000");
    by_port[port].push_back(std::format("{}{}", address.substr(0, colon), address.substr(slash)));
  }

  if (by_port.size() > kMaxRoutedPorts) return all.report.refuse(label, "it names too many ports");
  for (const auto& [port, addresses] : by_port) {
    const std::vector<std::string> tags{std::format("{}={}", ingress::kHttpsTag, join(addresses, ","))};
    for (const ingress::Route& route : read_routes(all, label, tags)) {
      if (!route.refusal.empty()) all.report.refuse(label, route.refusal);
    }
    add_routed(service, label, port, tags);
  }
}

bool runs_own_traefik(const Translator& all) {
  return std::ranges::any_of(all.services, [](const Service& service) {
    const std::string image = service.node.text_at("image");
    const std::string_view last = std::string_view(image).substr(image.rfind('/') + 1);
    return last.substr(0, last.find_first_of(":@")) == "traefik";
  });
}

void read_traefik_labels(Translator& all, Service& service, std::span<const Node> labels) {
  std::vector<std::string> tags;
  std::set<uint16_t> ports;
  const Node* first = nullptr;
  for (const Node& label : labels) {
    const std::string key = lower(label.key);
    if (!key.starts_with("traefik.")) continue;

    if (first == nullptr) first = &label;
    if (key.starts_with("traefik.http.") && key.ends_with(".loadbalancer.server.port"))
      ports.insert(port_number(label.text));
    else tags.push_back(label.key + "=" + label.text);
  }

  if (first == nullptr || runs_own_traefik(all)) return;
  const std::vector<ingress::Route> routes = read_routes(all, *first, tags);
  if (routes.empty()) return;
  for (const ingress::Route& route : routes) {
    if (!route.refusal.empty())
      all.report.note(*first, std::format("the route {}{} is not served: {}", route.host, route.path, route.refusal));
  }

  // A port is opened only for a route that is served.
  if (std::ranges::none_of(routes, [](const ingress::Route& route) { return route.refusal.empty(); }) &&
      service.routed.empty())
    return;
  const uint16_t port = ports.empty() ? only_port(service) : ports.size() == 1 ? *ports.begin() : 0;
  if (port == 0)
    all.report.note(*first,
                    "its routes are not served: give it one label traefik.http.services.NAME.loadbalancer.server.port");
  else add_routed(service, *first, port, tags);
}

void read_labels(Translator& all, Service& service, Keys& keys) {
  const std::span<const Node> labels = keys.pairs("labels");
  std::vector<std::pair<std::string, std::string>> entries;
  for (const Node& label : labels) {
    if (label.key == ingress::kHttpsTag) read_https_label(all, service, label);
    else if (lower(label.key).starts_with("steppe."))
      all.report.refuse(label, "Steppe has no such label: write steppe.https, or a name outside of steppe.*");
    else entries.emplace_back(label.key, hcl_config_text(label.text));
  }
  read_traefik_labels(all, service, labels);
  if (!entries.empty()) service.config.set("labels", hcl_map(entries));
  if (!service.routed.empty() && service.network_mode == "none")
    all.report.refuse(*service.routed[0].at, "a service with network_mode: none cannot be reached");
}

void read_dependencies(Translator& all, Service& service, Keys& service_keys) {
  for (const Node& entry : service_keys.entries("depends_on")) {
    Keys keys(&entry, all.report);
    const std::string condition = keys.text("condition");
    Dependency& one = service.dependencies.emplace_back(&entry, entry.key, "started");
    one.is_optional = keys.take("required") != nullptr && !keys.flag("required");
    if (keys.flag("restart"))
      all.report.no_effect(*entry.find("restart"), "a service goes on while one that it depends on is replaced");

    if (condition == "service_healthy") one.condition = "healthy";
    else if (condition == "service_completed_successfully") one.condition = "completed";
    else if (!condition.empty() && condition != "service_started")
      all.report.refuse(entry,
                        "write service_started, service_healthy or service_completed_successfully as its condition");
  }

  for (const Node& link : service_keys.list("links")) {
    const std::vector<std::string_view> parts = split(link.text, ':');
    service.dependencies.push_back({&link, std::string(parts[0]), "started"});
    const auto other = all.services_by_key.find(std::string(parts[0]));
    if (parts.size() > 1 && other != all.services_by_key.end())
      add_alias(all, *other->second, link, std::string(parts[1]), "");
  }
}

}  // namespace

void read_network(Translator& all, Service& service, Keys& keys) {
  keys.take("network_mode");
  keys.take("expose");
  read_networks(all, service, keys);
  read_names(all, service, keys);
  for (const Node& item : keys.list("ports")) read_port(all, service, item);
  read_labels(all, service, keys);
  read_dependencies(all, service, keys);
}

}  // namespace steppe::compose
