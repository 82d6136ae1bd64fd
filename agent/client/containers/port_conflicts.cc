#include "agent/client/containers/port_conflicts.h"

#include <algorithm>

#include "agent/client/network/firewall.h"
#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/sys/ports/host_port.h"

namespace steppe::client {
namespace {

constexpr size_t kMostNamedListeners = 4;
constexpr uint32_t kStubResolverPort = 53;
constexpr int kPortChecks = 5;
constexpr Duration kBetweenPortChecks = std::chrono::milliseconds(250);

std::vector<std::string> name_listeners(const std::vector<network::PortMap>& ports) {
  std::vector<std::string> out;
  for (const network::PortMap& port : ports) {
    std::vector<kernel::PortListener> found = kernel::find_listeners({port.host, port.port});
    std::erase_if(found, [](const auto& one) { return one.bound.address == network::kLoopbackNameServer; });

    if (!found.empty()) out.push_back(kernel::describe_listener(found.front()));
    if (out.size() == kMostNamedListeners) break;
  }
  return out;
}

}  // namespace

io::Task<std::vector<std::string>> covered_listeners(io::Loop& loop, std::vector<network::PortMap> ports) {
  if (ports.empty()) co_return std::vector<std::string>();
  co_return co_await io::run_blocking(loop, [&] { return name_listeners(ports); });
}

io::Task<Result<>> require_free_ports(io::Loop& loop, std::vector<network::PortMap> ports) {
  for (int checks = 1;; ++checks) {
    const std::vector<std::string> listeners = co_await covered_listeners(loop, ports);
    if (listeners.empty()) co_return Result<>();
    if (checks == kPortChecks) {
      co_return Error(Code::kUnavailable, "ports: address already in use by " + join(listeners, ", ") +
                                              ": choose another port, or list this one in the client's reserved_ports");
    }

    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, kBetweenPortChecks, {}));
  }
}

io::Task<Result<>> require_free_group_ports(io::Loop& loop, std::vector<network::PortMap> ports,
                                            std::vector<uint32_t> allowed) {
  allowed.push_back(kStubResolverPort);
  std::erase_if(ports, [&](const network::PortMap& map) { return std::ranges::contains(allowed, uint32_t{map.port}); });

  const Result<> free = co_await require_free_ports(loop, std::move(ports));
  if (free.ok()) co_return free;
  co_return Error(free.error().code(),
                  free.error().message() + ". The client option port.allowlist lets a group take it");
}

}  // namespace steppe::client
