// The ports that a service publishes.
#include <algorithm>
#include <bitset>
#include <format>

#include "agent/compose/service.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::compose {
namespace {

// Tasks get their meta as variables, whose size is limited. So wide ranges are forwarded for both protocols.
constexpr size_t kMaxExactForwards = 256;

// A group's ports, by their labels in its `network` block or in another's.
using LabelledPorts = std::map<std::string, std::vector<PublishedPort>>;

std::string loopback_of(const std::string& address) {
  if (address == "::1" || address == "localhost") return "127.0.0.1";
  return address.starts_with("127.") ? address : "";
}

bool serves_ingress(const PublishedPort& port) { return port.loopback.empty() && !port.is_udp; }

std::string port_label(const PublishedPort& port) {
  if (port.host != 0) return std::format("port_{}", port.host);
  if (serves_ingress(port)) return std::format("to_{}", port.target);
  return std::format("{}_{}", port.loopback.empty() ? "udp" : "local", port.target);
}

// Returns whether the number is this group's to reserve. At a floating address, each group reserves its own.
bool take_port(Translator& all, const Service& service, const std::string& address, const PublishedPort& port,
               TakenPorts& taken) {
  auto& users = taken[{address, port.host}];
  const bool is_own = !address.empty() || users.empty() || users.front().first->group == service.group;
  for (const auto& [other, its] : users) {
    const bool is_same_map = other->group == service.group && its.target == port.target;
    const bool is_apart = !its.loopback.empty() && !port.loopback.empty() && its.loopback != port.loopback;
    const bool can_share = (its.is_udp != port.is_udp || is_apart) && (is_own || port.loopback.empty());
    if (is_same_map && its.is_udp == port.is_udp && its.loopback == port.loopback) return is_own;
    if (can_share || (is_same_map && is_own)) continue;

    all.report.refuse(*port.at, std::format("{} has port {} of {}: choose another", other->node.key, port.host,
                                            address.empty() ? "the node" : address));
    return is_own;
  }
  users.emplace_back(&service, port);
  return is_own;
}

// The numbers that the project publishes for TCP and also for UDP.
std::bitset<65536> numbers_of_both_protocols(const Translator& all) {
  std::bitset<65536> tcp, udp;
  for (const Service& service : all.services) {
    for (const PublishedPort& port : service.ports) (port.is_udp ? udp : tcp).set(port.host);
  }
  return (tcp & udp).reset(0);
}

bool is_routed(const Translator& all, const PublishedPort& port) {
  return std::ranges::any_of(all.services, [&](const Service& service) {
    return std::ranges::contains(service.routed, port.target, &Routed::port);
  });
}

// `x-steppe` names private ports by their numbers in the container.
void label_private_ports(Translator& all, Service& owner, const LabelledPorts& labelled) {
  const auto setting = owner.group_settings.find(job_settings::kPrivatePorts.key);
  if (setting == owner.group_settings.end()) return;

  std::set<std::string> entries;
  for (const std::string_view written : split(setting->second, ',')) {
    const std::string_view entry = trim(written), number = entry.substr(0, entry.find(':'));
    bool is_published = false;
    for (const auto& [label, ports] : labelled) {
      if (!std::ranges::contains(ports, port_number(number), &PublishedPort::target)) continue;
      entries.insert(label + std::string(entry.substr(number.size())));
      is_published = true;
    }
    if (!is_published)
      all.report.refuse(
          owner.node, std::format("private_ports: \"{}\" is no port of the container that `ports` publishes", number));
  }
  setting->second = join({entries.begin(), entries.end()}, ", ");
}

std::string forwards_text(const Translator& all, const LabelledPorts& labelled) {
  const std::bitset<65536> of_both = numbers_of_both_protocols(all);
  const auto is_needed = [&](const PublishedPort& port) {
 // A routed dynamic port that is not listed counts as private.
    return !port.loopback.empty() || of_both.test(port.host) || (port.host == 0 && is_routed(all, port));
  };

  std::set<std::string> entries;
  for (const auto& [label, ports] : labelled) {
    if (labelled.size() > kMaxExactForwards && std::ranges::none_of(ports, is_needed)) continue;

    for (const PublishedPort& port : ports) {
      entries.insert(std::format("{}{}:{}/{}", port.loopback.empty() ? "" : port.loopback + ":", label, port.target,
                                 port.is_udp ? "udp" : "tcp"));
    }
  }
  return join({entries.begin(), entries.end()}, ", ");
}

}  // namespace

std::string address_of_port(const Group& group, const PublishedPort& port) {
  const auto address = group[0]->group_settings.find(job_settings::kAddress.key);
  return address == group[0]->group_settings.end() || !port.loopback.empty() ? "" : address->second;
}

uint16_t port_number(std::string_view text) {
  const uint64_t number = parse_uint(text).value_or(0);
  return number > 65535 ? 0 : static_cast<uint16_t>(number);
}

void read_port(Translator& all, Service& service, const Node& item) {
  Keys keys(&item, all.report);
  for (const char* key : {"name", "mode", "app_protocol"}) keys.take(key);
  const std::string address = keys.text("host_ip"), protocol = keys.text("protocol"),
                    published = keys.text("published");
  const std::string_view first = split(published, '-')[0];
  const PublishedPort port{&item, port_number(first), port_number(keys.text("target")), protocol == "udp",
                           loopback_of(address)};

  if (port.target == 0 || (port.host == 0 && !first.empty() && first != "0")) {
    all.report.refuse(item, "a port is a number from 1 to 65535");
  } else if (!protocol.empty() && protocol != "tcp" && protocol != "udp") {
    all.report.refuse(item, "only tcp and udp are forwarded: use network_mode: host");
  } else if (service.network_mode != "bridge") {
    all.report.no_effect(item, "with this network_mode no port is forwarded");
  } else if (service.is_internal) {
    all.report.no_effect(item, "a service whose networks are all internal publishes no port, as under Docker");
  } else if (!address.empty() && address != "0.0.0.0" && address != "::" &&
             !kernel::IpAddress::parse(port.loopback).ok()) {
    all.report.refuse(item,
                      "the project may run on any node: remove the address to publish the port on all of that node's");
  } else {
    if (published.contains('-'))
      all.report.note(item, std::format("it gets port {}, the first of the range", port.host));
    if (address == "::1") all.report.note(item, "it is published on 127.0.0.1 instead");
    service.ports.push_back(port);
  }
}

std::map<uint16_t, std::string> add_ports(Translator& all, const Group& group, TakenPorts& taken, HclBlock& network) {
  std::map<uint16_t, std::string> for_ingress;
  LabelledPorts labelled;
  for (const Service* service : group) {
    for (const PublishedPort& port : service->ports) {
      const bool is_own = port.host == 0 || take_port(all, *service, address_of_port(group, port), port, taken);
      if (port.host != 0 && group[0]->replicas > 1)
        all.report.refuse(*port.at,
                          "replicas cannot share a port of the node: write the container's port alone, or use the "
                          "label steppe.https");

      const std::string label = port_label(port);
      labelled[label].push_back(port);
      if (is_own && serves_ingress(port)) for_ingress.emplace(port.target, label);
      if (!is_own || labelled[label].size() > 1) continue;

      HclBlock& block = network.add("port " + hcl_text(label));
      if (port.host != 0) block.set("static", std::to_string(port.host));
      block.set("to", std::to_string(port.target));
    }
  }

  label_private_ports(all, *group[0], labelled);
  const std::string forwards = forwards_text(all, labelled);
  if (!forwards.empty()) group[0]->group_settings[job_settings::kPorts.key] = forwards;
  return for_ingress;
}

}  // namespace steppe::compose
