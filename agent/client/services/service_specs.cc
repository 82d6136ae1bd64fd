#include "agent/client/services/service_specs.h"

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/ingress/port_scopes.h"
#include "agent/schema/alloc.pb.h"
#include "agent/services/catalog/consul/objects.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"
#include "init/io/stream.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

struct LabelledPort {
  std::string label, host_ip;
  int64_t value = 0, to = 0;
};

struct Reached {
  std::string address;
  int64_t port = 0;
};

// The task's own first. Without a task, those of all tasks.
std::vector<LabelledPort> labelled_ports(const schema::Allocation& alloc, const std::string& task) {
  std::vector<LabelledPort> out;
  const auto add = [&](const schema::NetworkResource& network) {
    for (const auto* ports : {&network.reserved_ports(), &network.dynamic_ports()}) {
      for (const schema::Port& port : *ports) out.push_back({port.label(), network.ip(), port.value(), port.to()});
    }
  };
  for (const auto& [name, resources] : alloc.allocated_resources().tasks()) {
    if (task.empty() || name == task) std::ranges::for_each(resources.networks(), add);
  }
  const auto& shared = alloc.allocated_resources().shared();
  for (const auto& port : shared.ports()) out.push_back({port.label(), port.host_ip(), port.value(), port.to()});
  std::ranges::for_each(shared.networks(), add);
  return out;
}

// The defaults for a task that is no container.
drivers::ContainerConfig container_config_of(const ServicePlace& place) {
  const schema::TaskGroup* group = group_of(place.alloc);
  const auto task = std::ranges::find(group->tasks(), place.task, &schema::Task::name);
  if (task == group->tasks().end() || !drivers::is_container_driver(task->driver())) return {};
  auto config = drivers::ContainerConfig::parse(place.env.config(*task), task->driver());
  return config.ok() ? *std::move(config) : drivers::ContainerConfig();
}

int64_t mapped_by_driver(const ServicePlace& place, const std::string& label) {
  const drivers::ContainerConfig config = container_config_of(place);
  return config.port_map.contains(label) ? config.port_map.at(label) : 0;
}

Result<Reached> reach(const ServicePlace& place, const std::string& mode, const std::string& custom,
                      const std::string& label) {
  if (custom.empty() && (mode == "auto" || mode == "driver") && container_config_of(place).advertise_ipv6) {
    if (!place.ipv6.empty()) return reach(place, "alloc_ipv6", custom, label);
    return {Code::kInvalid, "advertise_ipv6_address needs a bridge with an IPv6 subnet, such as bridge_subnet_ipv6"};
  }

  const bool inside = custom.empty() && (mode == "alloc" || mode == "alloc_ipv6" || mode == "driver");
  Reached out{inside ? (mode == "alloc_ipv6" ? place.ipv6 : place.ipv4) : custom};
  if (inside && out.address.empty() && (mode == "alloc_ipv6" || !place.ipv6.empty())) {
    return {Code::kInvalid, std::format("address_mode \"{}\" needs a network with such an address", mode)};
  }
  const std::vector<LabelledPort> ports = labelled_ports(place.alloc, place.task);
  const auto port = std::ranges::find(ports, label, &LabelledPort::label);
  if (port != ports.end()) {
    // On the host's network, an allocation's own address is the host's.
    const bool own = inside && !out.address.empty();
    const int64_t mapped = own ? mapped_by_driver(place, label) : 0;
    out.port = mapped > 0 ? mapped : own && port->to > 0 ? port->to : port->value;
    if (out.address.empty()) out.address = port->host_ip;
  } else if (!label.empty()) {
    out.port = parse_int(label).value_or(0);
    if (out.port < 1 || out.port > 65535) return {Code::kInvalid, std::format("there is no port \"{}\"", label)};
  }
  return out;
}

template <class Texts>
void replace_all(const TaskEnv& env, const Texts& from, Texts& to) {
  for (const auto& [key, value] : from) to[to_utf8(env.replace(key))] = to_utf8(env.replace(value));
}

Result<CheckSpec> check_spec(const schema::Service& service, const schema::ServiceCheck& written,
                             const ServicePlace& place, const std::string& service_id) {
  CheckSpec out{.check = written};
  schema::ServiceCheck& check = out.check;
  for (std::string* text :
       {check.mutable_name(), check.mutable_command(), check.mutable_path(), check.mutable_protocol(),
        check.mutable_port_label(), check.mutable_method(), check.mutable_body(), check.mutable_notes(),
        check.mutable_grpc_service(), check.mutable_tls_server_name()}) {
    *text = to_utf8(place.env.replace(*text));
  }
  for (std::string& argument : *check.mutable_args()) argument = to_utf8(place.env.replace(argument));
  std::map<std::string, std::string> headers;
  for (auto& [name, values] : *check.mutable_header()) {
    for (std::string& value : *values.mutable_items()) headers[name] += value = to_utf8(place.env.replace(value));
  }
  check.set_type(lower(check.type()));
  out.passes_on_3xx = service.provider() == "nomad";
  const schema::TaskGroup* group = group_of(place.alloc);
  if (group != nullptr && !ingress::port_scopes_of(place.alloc.job(), *group).empty())
    out.private_alloc_id = place.alloc.id();
  if (check.task_name().empty()) check.set_task_name(place.task.empty() ? service.task_name() : place.task);
  if (check.type() != "script") {
    const std::string label = check.port_label().empty() ? place.env.replace(service.port_label()) : check.port_label();
    // A number is no port of the host's, so it is meant as the service means it.
    const bool inherits = check.address_mode().empty() && parse_int(label).ok();
    STEPPE_TRY(const Reached at,
               reach(place, inherits ? service.address_mode() : check.address_mode(),
                     check.address_mode().empty() ? place.env.replace(service.address()) : "", label));
    out.host = at.address.empty() ? place.node_address : at.address;
    out.port = static_cast<uint16_t>(at.port);
  }
  // A map's order on the wire is not fixed.
  schema::ServiceCheck plain = check;
  plain.clear_header();
  std::string all = std::format("{} {} {} {}", service_id, out.host, out.port, plain.SerializeAsString());
  for (const auto& [name, values] : headers) all += name + values;
  out.id = hex(upgrade::sha256(as_bytes(all))).substr(0, 32);
  if (service.provider() == "consul") out.id.insert(0, "_nomad-check-");
  return out;
}

void describe_for_consul(const CheckSpec& spec, schema::ConsulCheckDefinition& out) {
  const schema::ServiceCheck& check = spec.check;
  const std::string at = io::Address{.ip = spec.host, .port = spec.port}.text();
  out.set_check_id(spec.id);
  out.set_name(check.name());
  out.set_status(check.initial_status());
  out.set_notes(check.notes());
  if (check.type() == "script") {
    // Long enough for the agent to restart.
    return out.set_ttl(format_duration(Duration(check.interval() + check.timeout()) + std::chrono::seconds(31)));
  }
  out.set_interval(format_duration(Duration(check.interval())));
  out.set_timeout(format_duration(Duration(check.timeout())));
  out.set_success_before_passing(check.success_before_passing());
  out.set_failures_before_critical(check.failures_before_critical());
  out.set_failures_before_warning(check.failures_before_warning());
  out.set_tls_server_name(check.tls_server_name());
  out.set_tls_skip_verify(check.tls_skip_verify());
  if (check.type() == "tcp") out.set_tcp(at);
  if (check.type() == "grpc") out.set_grpc(check.grpc_service().empty() ? at : at + "/" + check.grpc_service());
  out.set_grpc_use_tls(check.grpc_use_tls());
  if (check.type() != "http") return;
  out.set_http(std::format("{}://{}{}{}", check.protocol().empty() ? "http" : check.protocol(), at,
                           check.path().starts_with('/') ? "" : "/", check.path()));
  out.set_method(check.method());
  out.set_body(check.body());
  *out.mutable_header() = check.header();
}

}  // namespace

Result<ServiceSpec> service_spec(const schema::Service& service, const ServicePlace& place) {
  const TaskEnv& env = place.env;
  ServiceSpec out;
  schema::ServiceInstance& instance = out.instance;
  instance.set_name(to_utf8(env.replace(service.name())));
  const std::string label = to_utf8(env.replace(service.port_label())),
                    what = std::format("service \"{}\"", instance.name());
  instance.set_id(std::format("_nomad-task-{}-{}-{}-{}", place.alloc.id(),
                              place.task.empty() ? "group-" + place.alloc.task_group() : place.task, instance.name(),
                              label));
  instance.set_provider(service.provider());
  STEPPE_TRY(const Reached at, reach(place, service.address_mode(), env.replace(service.address()), label).wrap(what));
  instance.set_address(to_utf8(at.address));
  instance.set_port(at.port);
  instance.set_node_local(place.node_local && at.address == place.ipv4);
  const bool canary = place.alloc.deployment_status().canary();
  for (const std::string& tag : canary && !service.canary_tags().empty() ? service.canary_tags() : service.tags()) {
    instance.add_tags(to_utf8(env.replace(tag)));
  }
  replace_all(env, canary && !service.canary_meta().empty() ? service.canary_meta() : service.meta(),
              *instance.mutable_meta());
  if (service.provider() == "consul") (*instance.mutable_meta())["external-source"] = "nomad";
  replace_all(env, service.tagged_addresses(), *instance.mutable_tagged_addresses());
  instance.set_passing_weight(service.has_weights() ? service.weights().passing() : 1);
  instance.set_warning_weight(service.has_weights() ? service.weights().warning() : 1);
  instance.set_enable_tag_override(service.enable_tag_override());
  if (service.connect().native()) instance.set_connect_service(instance.name());
  for (const schema::ServiceCheck& check : service.checks()) {
    STEPPE_TRY(const CheckSpec spec, check_spec(service, check, place, instance.id()).wrap(what));
    out.checks.push_back(std::make_shared<const CheckSpec>(spec));  // a copy allocates no empty strings
  }
  return out;
}

schema::ConsulRegistration consul_registration(const ServiceSpec& spec) {
  const schema::ServiceInstance& instance = spec.instance;
  schema::ConsulRegistration out;
  out.set_id(instance.id());
  out.set_name(instance.name());
  *out.mutable_tags() = instance.tags();
  out.set_address(instance.address());
  out.set_port(instance.port());
  *out.mutable_meta() = instance.meta();
  for (const auto& [tag, address] : instance.tagged_addresses())
    (*out.mutable_tagged_addresses())[tag] = consul::tagged_address_of(instance, tag);
  out.mutable_weights()->set_passing(instance.passing_weight());
  out.mutable_weights()->set_warning(instance.warning_weight());
  out.set_enable_tag_override(instance.enable_tag_override());
  for (const auto& check : spec.checks) describe_for_consul(*check, *out.add_checks());
  return out;
}

std::vector<uint16_t> ports_bound_on_host(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return {};
  const bool shared =
      !group->networks().empty() && !group->networks(0).mode().empty() && group->networks(0).mode() != "host";
  const auto on_host = [&](const schema::Task& task) {
    if (!drivers::is_container_driver(task.driver())) return !shared;
    const auto mode = task.config().find("network_mode");
    return mode != task.config().end() && mode->second.text() == "host";
  };
  std::vector<uint16_t> out;
  if (std::ranges::none_of(group->tasks(), on_host)) return out;
  for (const LabelledPort& port : labelled_ports(alloc, "")) out.push_back(static_cast<uint16_t>(port.value));
  return out;
}

}  // namespace steppe::client
