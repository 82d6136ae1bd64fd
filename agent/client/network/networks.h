#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "agent/client/network/closed_namespaces.h"
#include "agent/client/network/firewall.h"
#include "agent/client/network/forwarding.h"
#include "init/base/log.h"
#include "init/io/child.h"

namespace steppe::network {

class PortGuard;

// The network namespaces of one agent.
//
// A namespace is held by the agent's descriptor and by its tasks, and is mounted nowhere. When the agent dies, one with
// no task in it ends by itself, with its links. The next agent finds the others by their records and their tasks, and
// rewrites the nftables table from these alone. A record is written before anything that it describes, and removed
// after it.
//
// Nothing on the host changes until a bridge is first needed. Loop thread only.
class Networks {
 public:
  struct Settings {
    std::string directory;  // of the records
    BridgeSettings group_bridge, container_bridge;
    std::string cni_path;
    std::map<std::string, std::string> cni_configs;
  };

  // Adopts what an earlier agent left. Blocks.
  Networks(io::Loop& loop, log::Logger logger, Settings settings);
  ~Networks();

  // Makes the namespace, unless there is one of that id.
  io::Task<Result<>> attach(Spec spec);
  // Removes the port maps of a namespace, if there is one, until the next attach() of its id.
  io::Task<Result<>> suspend_ports(std::string id);
  // Moves the maps that are on one address of the host to the address that `addresses` has for their port.
  io::Task<Result<>> move_ports(std::string id, std::map<uint16_t, kernel::IpAddress> addresses);
  // Lets a port of the host lead to another port of the namespace.
  io::Task<Result<>> retarget_port(std::string id, PortMap port);
  // Null when there is none. Valid until the caller next waits.
  const Attachment* find(std::string_view id) const;
  io::Task<void> release(std::string owner);
  std::set<std::string> owners() const;
  // Valid until the caller next waits.
  std::vector<const Attachment*> attachments() const;

  // A change of it takes effect at update_guard(), or soon after wake(). release() removes an owner's ports.
  PortGuard& guard() const { return *guard_; }
  io::Task<Result<>> update_guard();
  void wake() { work_.set(); }

  // For containers on the host's network, which may bind to the bridge's address.
  io::Task<Result<>> raise_container_bridge();

  // The bridges that exist and are this agent's.
  std::vector<BridgeSettings> bridges() const;
  // See Firewall::redirect(). It stays while the agent is down, and the next agent keeps it while its server runs.
  io::Task<Result<>> redirect(PortMap port);

  // Why tasks on the bridge of `mode` cannot reach a redirected port; empty when they can. Tests the bridge if the
  // host's firewall has changed.
  io::Task<std::string> dns_obstacle(Mode mode);
  // What the host's firewall was last found to block, one line each. Any thread.
  std::string obstacles() const;

  // Forgets stale UDP flows, and repairs the table and tests the bridges after a change of the host's firewall.
  io::Task<void> maintain(std::stop_token stop);

 private:
  struct Verdict {
    size_t fingerprint = 0;  // of the host's rules that were tested
    MonoTime expires;
    std::map<Traffic, std::string> blocked;
  };

  io::Task<Result<HostRules>> repair();
  io::Task<Result<std::vector<Traffic>>> probe(TaskBridge& bridge);
  io::Task<void> test_bridge(Mode mode, HostRules rules);
  Result<> adopt();
  Result<> open_host();
  Result<> raise(TaskBridge& bridge);
  Result<> build(Attachment& attachment);
  Result<> guard_link(const Attachment& attachment);
  Result<> tear_down(const Attachment& attachment);
  Result<> write_record(const Attachment& attachment) const;
  TaskBridge* bridge_of(Mode mode);
  io::Task<Result<>> alone(std::function<Result<>()> work);
  io::Task<void> remove(std::unique_ptr<Attachment> attachment);

  io::Loop& loop_;
  log::Logger logger_;
  const Settings settings_;
  std::string boot_id_;
  std::unique_ptr<PortGuard> guard_;
  std::unique_ptr<io::Processes> processes_;
  std::map<std::string, std::unique_ptr<Attachment>, std::less<>> attached_;
  std::vector<std::unique_ptr<Attachment>>
      ended_;  // found without their namespaces, and CNI plugins have yet to be told
  std::set<std::string> busy_, suspended_;
  io::Event changed_, work_;
  io::Permits host_turn_, probe_turn_;
  std::map<Mode, Verdict> verdicts_;
  mutable std::mutex obstacles_mutex_;
  std::string obstacles_;  // guarded by obstacles_mutex_
  bool in_use_ = false, filters_forwarding_ = false, container_bridge_raised_ = false;

  // Used by alone() only.
  TaskBridge group_bridge_, container_bridge_;
  ClosedNamespaces closed_{group_bridge_.gateways()};
  std::set<const TaskBridge*> raised_;
  std::vector<Attachment> adopted_ports_;  // until the firewall has them
  std::vector<kernel::Fd> claims_;
  std::optional<kernel::RouteSocket> host_;
  std::optional<Firewall> firewall_;
  ForwardingFilter forwarding_;
};

}  // namespace steppe::network
