#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/config/agent_config.h"
#include "init/base/result.h"
#include "init/sys/device/interfaces.h"

// Where an agent is, as its configuration says it. The agent starts by these, and check() judges by them without its machine
// (nullptr; see fill_address()). kInvalid names the key and what was expected; kNotFound: nothing on `machine` fits a template.
namespace steppe::config {

enum class Service : uint8_t { kHttp, kRpc, kSerf };

// The IP addresses that the API, or another service, listens on: one at least, and several only by addresses.http, where
// loopback comes last. (blocks) On a machine, names are resolved.
Result<std::vector<std::string>> listen_addresses(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service = Service::kHttp);
// The first of them.
Result<std::string> listen_address(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service = Service::kHttp);

// By which others reach the API.
struct Advertised {
  std::string host;  // an address or a name; "": where it listens
  uint16_t port = 0;
};
Result<Advertised> advertised_place(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service = Service::kHttp);

// The name of the interface whose addresses tasks get; "": that of the default route.
Result<std::string> tasks_interface(const AgentConfig& config, const std::vector<device::Interface>* machine);

}  // namespace steppe::config
