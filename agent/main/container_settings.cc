#include "agent/main/container_settings.h"

#include <format>

#include "agent/config/address_template.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::agent {
namespace {

// Both drivers share one image store and one bridge. Each has its own block for what tasks may do, and a node with only
// one of the blocks uses it for both.
Result<> read_container_plugins(const config::AgentConfig& config, Settings& settings) {
  drivers::ConfigMap docker, podman;
  for (const auto& [name, plugin] : config.plugins) {
    if (!drivers::is_container_plugin(name)) continue;
    (name == "docker" ? docker : podman).insert(plugin.config.begin(), plugin.config.end());
    STEPPE_TRY(const auto own,
               drivers::ContainerOptions::parse(plugin.config).wrap(std::format("plugin \"{}\"", name)));
    for (const std::string& key : own.not_acted_on)
      settings.ignored.push_back(std::format("plugin.{}.config.{}", name, key));
  }
  // What was written for podman does not widen what docker tasks may do.
  for (const auto& [key, value] : podman) {
    if (!key.starts_with("allow_") && key != "volumes") docker.emplace(key, value);
  }
  podman.insert(docker.begin(), docker.end());
  STEPPE_TRY(settings.docker_plugin, drivers::ContainerOptions::parse(docker));
  STEPPE_TRY(settings.podman_plugin, drivers::ContainerOptions::parse(podman));
  // The older spelling, in client.options.
  for (const auto& [key, flag] : {std::pair{"docker.privileged.enabled", &settings.docker_plugin.allow_privileged},
                                  {"docker.volumes.enabled", &settings.docker_plugin.allow_host_paths}}) {
    const auto found = config.client.options.find(key);
    if (found == config.client.options.end()) continue;
    *flag = *flag || found->second == "true" || found->second == "1";
    std::erase(settings.ignored, std::format("client.options.{}", key));
  }
  return {};
}

Result<> read_device_plugins(const config::AgentConfig& config, Settings& settings) {
  if (const auto plugin = config.plugins.find("devices"); plugin != config.plugins.end()) {
    STEPPE_TRY(settings.devices, drivers::DeviceOptions::parse(plugin->second.config));
  }
  for (const auto& [name, plugin] : config.plugins) {
    if (!drivers::is_nvidia_plugin(name)) continue;
    STEPPE_TRY(const std::vector<std::string> unused, settings.devices.add_nvidia_plugin(plugin.config));
    for (const std::string& key : unused) settings.ignored.push_back(std::format("plugin.{}.config.{}", name, key));
  }
  return {};
}

Result<> read_host_networks(const config::Client& client, client::NodeConfig& node) {
  for (const auto& [name, network] : client.host_networks) {
    const std::string what = std::format("client.host_network \"{}\"", name);
    client::NodeConfig::HostNetwork& out =
        node.host_networks[name] = {network.cidr, network.interface, network.reserved_ports};
    if (!out.cidr.empty()) STEPPE_TRY_VOID(kernel::IpPrefix::parse(out.cidr).wrap(what + ": cidr"));
    if (!out.interface.contains("{{")) continue;
    STEPPE_TRY(const auto interfaces, device::enumerate_interfaces());
    STEPPE_TRY(out.interface, config::fill_address(out.interface, &interfaces).wrap(what + ": interface"));
  }
  return {};
}

}  // namespace

Result<> read_container_settings(const config::AgentConfig& config,
                                 const std::map<std::string, std::string, std::less<>>& environment,
                                 Settings& settings) {
  const config::Client& client = config.client;
  if (!client.enabled) return {};
  settings.network = {.bridge_name = client.bridge_network_name,
                      .subnet = client.bridge_network_subnet,
                      .subnet_ipv6 = client.bridge_network_subnet_ipv6,
                      .hairpin = client.bridge_network_hairpin_mode,
                      .any_address = client.bind_wildcard_default_host_network && client.host_networks.empty(),
                      .cni_path = client.cni_path,
                      .cni_config_dir = client.cni_config_dir};
  if (settings.network.bridge_name.empty()) settings.network.bridge_name = client::NetworkSettings().bridge_name;
  if (settings.network.subnet.empty()) settings.network.subnet = client::NetworkSettings().subnet;
  for (const auto& [key, value] : environment) settings.environment.push_back(std::format("{}={}", key, value));
  STEPPE_TRY_VOID(read_host_networks(client, settings.node));
  STEPPE_TRY_VOID(read_device_plugins(config, settings));
  return read_container_plugins(config, settings);
}

}  // namespace steppe::agent
