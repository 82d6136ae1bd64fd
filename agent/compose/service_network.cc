// A service's networks, names, ports, routes, and the services that it waits for.
#include <algorithm>
#include <format>

#include "agent/compose/service.h"
#include "agent/ingress/tags/route_tags.h"
#include "agent/model/groups/name_servers.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxRoutedPorts = 100, kMaxPastedRouteBytes = 256 << 10;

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

struct DeclaredNetwork {
  std::string shared_name;  // empty: it is the project's own
  bool is_internal = false;
};

DeclaredNetwork read_declared_network(Translator& all, const Node* declared) {
  if (declared == nullptr || !all.may_copy(*declared, *declared)) return {};

  Keys keys(declared, all.report);
  for (const char* key : {"name", "enable_ipv4", "attachable"}) keys.take(key);
  const Node* driver = keys.scalar("driver");
  if (driver != nullptr && driver->text == "overlay") all.report.no_effect(*driver, "the project runs on one node");
  else if (driver != nullptr && driver->text != "bridge")
    all.report.refuse(*driver, "write bridge, or give the service network_mode: host");

  keys.no_effect({{"driver_opts", "the node configures its bridge"},
                  {"enable_ipv6", "the node configures its bridge"},
                  {"ipam", "the node gives out the addresses"},
                  {"labels", "networks have none"}});

  const bool is_internal = keys.flag("internal");
  const Node* external = keys.take("external");
  std::string name = keys.text("name");
  if (external != nullptr && (external->is_map() || keys.flag("external"))) {
    if (name.empty()) name = external->text_at("name").empty() ? declared->key : external->text_at("name");
    if (name != "host" && name != "none")
      all.report.note(*external,
                      std::format("it joins the namespace's projects that name the network {}, now or later", name));
  }
  if (!name.empty() && !is_network_name(name))
    all.report.refuse(*declared, "a network's name has letters, digits and -_.");
  return {name, is_internal};
}

void join_networks(Translator& all, Service& service) {
  std::vector<std::string> shared;
  bool is_internal = true;
  for (const std::string& key : service.networks.empty() ? std::vector<std::string>{"default"} : service.networks) {
    const DeclaredNetwork network = read_declared_network(all, all.declared("networks", key));
    if (!network.shared_name.empty()) shared.push_back(std::format("{}:{}", key, network.shared_name));
    if (service.network_mode == "bridge" && (network.shared_name == "host" || network.shared_name == "none"))
      all.report.refuse(service.node, "replace its networks by network_mode: " + network.shared_name);
    is_internal = is_internal && network.is_internal;
  }
  if (service.network_mode != "bridge" || service.name != service.group) return;

  service.is_internal = is_internal && service.node.text_at("network_mode").empty();
  if (service.is_internal) service.group_settings[job_settings::kInternal.key] = "true";
  if (!shared.empty()) service.group_settings[job_settings::kSharedNetworks.key] = join(shared, ", ");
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
  join_networks(all, service);
  service_keys.refuse({{"mac_address", kByName}});
}

// The node's name server answers for the other services, and forwards to those that are listed behind it.
void read_upstream_servers(Translator& all, Service& service, Keys& keys) {
  std::vector<std::string> servers{hcl_config_text(model::kDockerNameServer)};
  for (const std::string& server : keys.texts("dns")) {
    if (server.starts_with("127.") || server == "::1")
      all.report.no_effect(*service.node.find("dns"), "the node forwards no query to the service's own " + server);
    else servers.push_back(hcl_config_text(server));
  }
  if (servers.size() > 1) service.config.set("dns_servers", hcl_list(servers));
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
      !service.group_settings.contains(job_settings::kSharedNetworks.key) &&
      std::ranges::all_of(all.services, [&](const Service& other) { return other.group == service.group; });
  if (is_alone || service.network_mode == "host") set_list("dns", "dns_servers");
  else read_upstream_servers(all, service, keys);
  keys.no_effect({{"domainname", "write the whole name in hostname"},
                  {"external_links", "share a network with the other project, and use its service's name"}});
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

// Only the node has the image, so it chooses the port.
bool leaves_port_to_image(const Service& service) {
  const auto lists_none = [&](const char* key) {
    return service.node.find(key) == nullptr || service.node.find(key)->items.empty();
  };
  return service.network_mode == "bridge" && lists_none("ports") && lists_none("expose");
}

// A short rule can stand for many routes, and an alias repeats it for each service.
std::vector<ingress::Route> read_routes(Translator& all, const Node& at, const std::vector<std::string>& tags) {
  for (const std::string& tag : tags) all.route_bytes += tag.size();
  if (!all.options.is_pasted || all.route_bytes <= kMaxPastedRouteBytes) return ingress::routes_of(tags);

  all.report.refuse(at, "the project's labels for routes have more than 256 KiB: run `steppe compose up`");
  return {};
}

void add_routed(Service& service, const Node& at, uint16_t port, const std::vector<std::string>& tags) {
  auto found = std::ranges::find(service.routed, port, &Routed::port);
  if (found == service.routed.end()) found = service.routed.insert(found, Routed{&at, port});
  found->tags.insert(found->tags.end(), tags.begin(), tags.end());
}

// steppe.https: HOST[:PORT][/PATH] [OPTION], ...
void read_https_label(Translator& all, Service& service, const Node& label) {
  if (label.text.size() > ingress::kMaxTagBytes) return all.report.refuse(label, "the label has more than 16 KiB");

  std::map<uint16_t, std::vector<std::string>> by_port;
  uint16_t port_before = 0;
  const uint16_t usual_port = only_port(service);
  for (std::string_view address : split(label.text, ',')) {
    address = trim(address);
    const size_t slash = std::min(address.find_first_of("/ "), address.size()),
                 colon = std::min(address.find(':'), slash);
    uint16_t port = colon == slash ? usual_port : port_number(address.substr(colon + 1, slash - colon - 1));
    // A word behind a device's name may be an option after a comma, which the ingress must see beside that name.
    const bool follows_device =
        by_port.contains(port_before) && by_port[port_before].back().contains(ingress::kNodeNameVariable);
    if (follows_device && colon == slash && !address.substr(0, slash).contains('.')) port = port_before;
    port_before = port;
    if (port == 0 && (colon != slash || !leaves_port_to_image(service)))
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
  return std::ranges::any_of(all.services,
                             [](const Service& service) { return is_traefik_image(service.node.text_at("image")); });
}

bool enables_traefik(const std::vector<std::string>& labels) {
  return std::ranges::any_of(labels, [](const std::string& label) { return lower(label) == "traefik.enable=true"; });
}

bool has_servable_route(const std::vector<ingress::Route>& routes) {
  return std::ranges::any_of(routes, [](const ingress::Route& route) { return route.refusal.empty(); });
}

// A rule may be a left-over that no proxy has served, so the file must ask for a proxy. What is served stays so.
bool asks_for_proxy(const Translator& all, const Service& service, const std::vector<std::string>& labels) {
  // Beside steppe.https, a router may be the login of one of its paths.
  return enables_traefik(labels) || !service.routed.empty() ||
         all.options.deployed_labels.routed_tasks.contains(service.name);
}

// A route that was deployed unserved for want of a port stays so until the file changes.
bool may_route_to_image(Translator& all, const Service& service, const std::vector<std::string>& labels) {
  if (!leaves_port_to_image(service)) return false;

  const DeployedLabels& deployed = all.options.deployed_labels;
  const auto unserved = deployed.unserved.find(service.name);
  if (unserved != deployed.unserved.end() && has_servable_route(read_routes(all, service.node, unserved->second)))
    return enables_traefik(labels) && !enables_traefik(unserved->second);
  return true;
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
  if (!asks_for_proxy(all, service, tags))
    return all.report.note(*first, "its routes are not served: give it the label traefik.enable=true");
  for (const ingress::Route& route : routes) {
    if (!route.refusal.empty())
      all.report.note(*first, std::format("the route {}{} is not served: {}", route.host, route.path, route.refusal));
  }

  // A port is opened only for a route that is served.
  if (!has_servable_route(routes) && service.routed.empty()) return;
  const uint16_t port = ports.empty() ? only_port(service) : ports.size() == 1 ? *ports.begin() : 0;
  if (port == 0 && (!ports.empty() || !may_route_to_image(all, service, tags))) {
    return all.report.note(
        *first, "its routes are not served: give it one label traefik.http.services.NAME.loadbalancer.server.port");
  }

  // Each port has a service of its own, and the ingress does not look for steppe.https in another.
  if (!enables_traefik(tags) && !service.routed.empty() && !std::ranges::contains(service.routed, port, &Routed::port))
    tags.emplace_back("traefik.enable=true");
  add_routed(service, *first, port, tags);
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

bool is_traefik_image(std::string_view image) {
  const std::string_view last = image.substr(image.rfind('/') + 1);
  return last.substr(0, last.find_first_of(":@")) == "traefik";
}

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
