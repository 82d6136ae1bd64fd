#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/context/client_context.h"
#include "agent/client/context/declared_volumes.h"
#include "init/base/version.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

// What the operator says about the node (agent configuration, client block). Zero and empty: detect.
struct NodeConfig {
  std::string name, datacenter = "dc1", node_class, node_pool = "default";
  std::map<std::string, std::string> meta;
  std::string http_addr, version = std::string(kNomadVersion), revision, steppe_version;
  bool http_addr_is_own = false;  // http_addr is at the address of the node's interface, and changes with it
  bool tls_enabled = false;       // http_addr speaks https
  std::string network_interface;  // -dev: "lo"
  int64_t network_speed = 0, cpu_total_compute = 0, memory_total_mb = 0, disk_total_mb = 0, disk_free_mb = 0;
  std::string reservable_cores;   // cpuset; empty: all
  int64_t min_dynamic_port = 20000, max_dynamic_port = 32000;
  struct Reserved {
    int64_t cpu = 0, memory_mb = 0, disk_mb = 0;
    std::string ports, cores;
  } reserved;
  std::map<std::string, HostVolume> host_volumes;
  struct HostNetwork {
    std::string cidr, interface, reserved_ports;
  };
  std::map<std::string, HostNetwork> host_networks;
  std::vector<std::string> network_modes;  // beside "host"
  std::vector<std::string> own_bridges;    // never taken for the node's interface
  std::string container_bridge_address;
  int64_t node_max_allocs = 0;
  std::string cgroup_parent;  // of the tasks' cgroups, below the cgroup v2 mount; empty: they have none
};

// What was seen of the machine. Files are read beneath `root`, so that tests bring their own trees.
struct MachineView {
  std::string root;  // "" is this machine
  std::vector<device::Interface> interfaces;
  int landlock = 0;
  std::string unguarded;  // why artifacts are unpacked within reach of all files of the host; empty: they are not
  std::optional<kernel::FileSystemUsage> alloc_disk;
  Bytes alloc_bytes;  // of it what allocs hold already: their claims count against the node's disk, so what they wrote must not, too
  std::string alloc_dir;

  // (blocks) Looks at this machine.
  static MachineView look(const std::string& alloc_dir);
  // (blocks) At its interfaces alone.
  static MachineView look_at_network();
};

// (blocks) What the operator says and this machine cannot do: an interface that it does not have, a host volume without its
// folder, ports and names that are none. kInvalid names each, so that nobody looks for it in a job that fails later.
Result<> check_node(const NodeConfig& config, const MachineView& machine);

// (blocks) The node as it registers: attributes, resources, reserved, drivers, host volumes, computed class; without id
// and secret. A fingerprint that finds nothing leaves its attributes out; it never fails the others.
std::unique_ptr<schema::Node> fingerprint_node(const NodeConfig& config, const MachineView& machine, const DriverTable& drivers,
                                               WallTime now);

// Part of both: adds the addresses of host_network blocks and the network modes, after the default network.
void fingerprint_host_networks(const NodeConfig& config, const MachineView& machine, schema::Node& node);

// (blocks) Looks at the network again, for a node that was fingerprinted before: an address may come late, or change. True
// when the node is another now. It keeps what it has while the best that is found only stands in for its own interface,
// whose cable or lease may be gone for a moment; and for kLooksForIpv4 looks, which `without_ipv4` counts from 0, while that
// interface has lost its IPv4 addresses alone.
bool refresh_network(const NodeConfig& config, const MachineView& machine, schema::Node& node, int& without_ipv4);
inline constexpr int kLooksForIpv4 = 30;

// The first address of the interface that the node uses, its link's own left out; empty when there is none.
std::string own_address(const NodeConfig& config, const MachineView& machine);

// The parts, each reading only its own files; exposed for tests.
void fingerprint_cpu(const NodeConfig& config, const std::string& root, schema::Node& node);
void fingerprint_memory(const NodeConfig& config, const std::string& root, schema::Node& node);
void fingerprint_storage(const NodeConfig& config, const MachineView& machine, schema::Node& node);
void fingerprint_network(const NodeConfig& config, const MachineView& machine, schema::Node& node);
void fingerprint_host(const MachineView& machine, schema::Node& node);
void fingerprint_drivers(const DriverTable& drivers, WallTime now, schema::Node& node);

// "0-3,8" -> {0,1,2,3,8}; kInvalid names the part. At most 65536 numbers.
Result<std::vector<uint64_t>> parse_cpuset(std::string_view text);

// (blocks, two seconds at most) What is wrong with the paths of `host_volume` blocks. One that does not answer is not wrong.
std::vector<std::string> host_volume_faults(const std::map<std::string, HostVolume>& volumes);

}  // namespace steppe::client
