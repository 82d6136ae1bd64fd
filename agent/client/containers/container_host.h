#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "agent/client/containers/name_files.h"
#include "agent/client/containers/node_images.h"
#include "agent/client/containers/node_networks.h"
#include "agent/lib/resolver/resolver.h"
#include "drivers/api/container_options.h"
#include "drivers/api/driver.h"
#include "init/base/log.h"
#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::schema {
class Node;
}
namespace steppe::network {
class Networks;
struct Attachment;
}  // namespace steppe::network
namespace steppe::registry {
class ImagePuller;
class ImageStore;
}  // namespace steppe::registry

namespace steppe::schema {
class AllocatedResources;
class GuardedPorts;
class PortRules;
}  // namespace steppe::schema

namespace steppe::client {

// The keys of the agent's client block that are about networks.
struct NetworkSettings {
  std::string bridge_name = "nomad", subnet = "172.26.64.0/20", subnet_ipv6;
  bool hairpin = false;
  bool any_address = true;  // a group's ports are mapped on every address of the node, not on the one they were given
  std::string cni_path, cni_config_dir;
  // The ports that a group may map although a program of the host listens there. Absent: all.
  std::optional<std::vector<uint32_t>> coverable_ports = {};
};

// A node's images and network namespaces, as its allocations use them. Loop thread only.
class ContainerHost final : public NodeImages, public NodeNetworks {
 public:
  struct Settings {
    drivers::ContainerOptions options;  // with its data_root
    NetworkSettings network;
    std::string network_dir;
    std::string program;  // the agent's own
    std::vector<std::string> environment;  // the agent's
    double gc_threshold = 80;
    Duration gc_interval = std::chrono::minutes(1);
    bool exec_has_host_etc =
        true;  // false: chroot_env gives exec tasks a resolv.conf of the operator's choice, or none
  };

  // Adopts the networks of tasks that run. Blocks. kInvalid for a subnet or bridge name that is none.
  static Result<std::unique_ptr<ContainerHost>> open(io::Loop& loop, log::Logger logger, Settings settings);
  ~ContainerHost() override;

  // What the node says of itself: "bridge", "cni/NAME", and the container bridge's address ("" without one).
  const std::vector<std::string>& network_modes() const { return modes_; }
  const std::string& bridge_address() const { return gateway_; }
  // Keeps what the host's firewall blocks in the attribute unique.firewall.blocked. True: it has changed. Any thread.
  bool note_firewall(schema::Node& node) const;

  io::Task<Result<Image>> pull(const NodeImages::Request& request, std::stop_token stop) override;
  io::Task<void> release_images(std::string alloc_id) override;
  io::Task<void> keep_ways_back(std::map<std::string, std::string> allocs) override;
  registry::ImageStore& image_store() { return *store_; }
  registry::ImagePuller& image_puller() { return *puller_; }
  const drivers::ContainerOptions& options() const { return settings_.options; }
  const std::string& data_root() const { return settings_.options.data_root; }
  // For the names of registries. Set before the first pull.
  void resolve_by(resolver::CatalogLookup catalog);

  io::Task<Result<>> attach_group(const schema::Allocation& alloc) override;
  bool has_group_network(const schema::Allocation& alloc) const override;
  Addresses addresses(const std::string& alloc_id, const std::string& task) const override;
  io::Task<Result<Joined>> join_container(const NodeNetworks::Request& request, drivers::Container container) override;
  io::Task<Result<Joined>> join_process(const NodeNetworks::Request& request, drivers::Capabilities driver) override;
  Result<kernel::Fd> network_namespace(const std::string& id) const override;
  io::Task<void> release_networks(std::string alloc_id) override;
  // Maps the allocation's ports on the addresses that they have now. A failure is logged.
  io::Task<void> follow_ports(const std::string& alloc_id, const schema::AllocatedResources& resources);

  // ---- Private ports ----

  // Recalled rules are of a copy of the catalogue on disk, and count only if the node has saved none.
  enum class RulesAre : uint8_t { kRecalled, kCurrent };
  void set_port_rules(const schema::PortRules& rules, const std::string& node_id, RulesAre age);
  // For an allocation that has not finished: an update in place can change its routes, and an agent of an earlier
  // release may have started it.
  void follow_private_ports(const schema::Allocation& alloc);
  void drop_private_ports(const std::string& alloc_id);
  // Returns when set_port_rules() has been called, or the servers are out of reach. May be empty.
  std::function<io::Task<void>()> await_port_rules;
  bool has_real_consul = false;  // The ingress does not serve its services.

  // ---- For services ----

  struct BridgeInfo {
    std::string gateway;
    kernel::IpPrefix subnet;
  };
  std::vector<BridgeInfo> bridges() const;
  // The IPv4 subnets of both bridges, also before those exist.
  const std::vector<kernel::IpPrefix>& subnets() const { return subnets_; }
  // Valid until the caller next waits.
  std::vector<const network::Attachment*> attachments() const;
  std::function<void()> on_release;  // is called after network namespaces were removed; may be empty
  io::Task<Result<>> redirect(std::string address, uint16_t port, uint16_t to);
  // Asked before each start, with the task's gateway or "" on the host's network: the task's name server, or "".
  std::function<io::Task<std::string>(std::string gateway)> name_server;
  // Says why the node's name server does not run, or "". May be empty.
  std::function<std::string()> name_server_fault;

  // What belongs to allocations that nobody knows any more.
  io::Task<void> release_all_but(std::set<std::string, std::less<>> known);

  // Keeps the firewall whole, and collects images when the disk is short.
  io::Task<void> run(std::stop_token stop);

 private:
  ContainerHost(io::Loop& loop, log::Logger logger, Settings settings);
  io::Task<Result<std::string>> join_network(const NodeNetworks::Request& request, drivers::Container& container);
  std::optional<schema::GuardedPorts> guarded_ports_of(const schema::Allocation& alloc) const;
  io::Task<Result<>> guard_ports(const schema::Allocation& alloc);
  io::Task<Result<>> map_image_port(const NodeNetworks::Request& request, std::vector<uint16_t> exposed);
  io::Task<void> report_covered_listeners(const NodeNetworks::Request& request);
  io::Task<Result<>> add_names(const NodeNetworks::Request& request, const drivers::ContainerConfig& config,
                               Joined& prepared);
  io::Task<NodeNameServer> own_name_server(std::string network_id);
  io::Task<void> release_images_of(std::function<bool(std::string_view)> over);
  io::Task<void> move_ports(std::vector<std::string> ids, std::map<uint16_t, kernel::IpAddress> addresses);
  io::Task<void> collect_images(double threshold);

  io::Loop& loop_;
  log::Logger logger_;
  const Settings settings_;
  std::unique_ptr<registry::ImageStore> store_;
  std::unique_ptr<registry::ImagePuller> puller_;
  std::unique_ptr<network::Networks> networks_;
  std::vector<std::string> modes_;
  std::vector<kernel::IpPrefix> subnets_;
  std::string gateway_;
  std::map<std::string, uint64_t> guarded_versions_;  // by allocation: the job_modify_index that its filter has
};

}  // namespace steppe::client
