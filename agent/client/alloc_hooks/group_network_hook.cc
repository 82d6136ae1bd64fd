#include "agent/client/alloc_hooks/group_network_hook.h"

#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/retry.h"
#include "agent/model/interpolate.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

EnvMap port_variables(const schema::Allocation& alloc, const NodeNetworks::Addresses& addresses) {
  const std::string& ip = addresses.first();
  const std::string host = ip.contains(':') ? "[" + ip + "]" : ip;

  EnvMap env;
  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    for (const std::string& label : {port.label(), model::clean_env_name(port.label())}) {
      env["NOMAD_ALLOC_INTERFACE_" + label] = addresses.interface;
      env["NOMAD_ALLOC_IP_" + label] = ip;
      env["NOMAD_ALLOC_ADDR_" + label] = std::format("{}:{}", host, port.to() > 0 ? port.to() : port.value());
    }
  }
  return env;
}

class GroupNetworkHook final : public AllocHook {
 public:
  GroupNetworkHook(std::string alloc_id, NodeNetworks& networks) : id_(std::move(alloc_id)), networks_(networks) {}

  io::Task<Result<>> prepare(const AllocInput& input) override {
    const Result<> attached = co_await networks_.attach_group(*input.alloc);
    if (!attached.ok()) co_return from_outside(attached.error()).wrap("network");
    co_return Result<>();
  }

  io::Task<void> release() override { return networks_.release_networks(id_); }

  bool reboot_undoes_prestart(const AllocInput& input) const override {
    const auto& networks = group_of(*input.alloc)->networks();
    return !networks.empty() && !networks[0].mode().empty() && networks[0].mode() != "host";
  }

  AllocReport report(const AllocInput& input) const override {
    const NodeNetworks::Addresses addresses = networks_.addresses(id_, "");
    if (addresses.first().empty()) return {};

    return {.env = port_variables(*input.alloc, addresses),
            .network = AllocReport::Network{addresses.interface, addresses.first(), addresses.ipv6}};
  }

 private:
  const std::string id_;
  NodeNetworks& networks_;
};

}  // namespace

std::unique_ptr<AllocHook> make_group_network_hook(const AllocInput& input, NodeNetworks* networks) {
  if (networks == nullptr) return nullptr;
  return std::make_unique<GroupNetworkHook>(input.alloc->id(), *networks);
}

}  // namespace steppe::client
