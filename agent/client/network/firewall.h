#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "agent/client/network/bridge.h"
#include "agent/client/network/host_rules.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::network {

// Where tasks on the host's network find the node's name server. No port map applies to it.
inline constexpr kernel::IpAddress kLoopbackNameServer{4, {127, 0, 0, 86}};

inline std::string table_name(const std::string& group_bridge) {
  return group_bridge == "nomad" ? "steppe" : "steppe-" + group_bridge;
}

// The node's one nftables table: port maps, masquerading, and the guard of the host's loopback listeners. What is held
// here is the truth, and the kernel's table is rewritten from it whenever the two may differ. Calls block. One thread at
// a time.
class Firewall {
 public:
  Firewall(netfilter::Netfilter socket, std::string table, std::vector<BridgeSettings> bridges)
      : socket_(std::move(socket)), table_(std::move(table)), bridges_(std::move(bridges)) {}

  // A port that another namespace still has passes to this one.
  Result<> map_ports(const Attachment& attachment);
  Result<> unmap_ports(const Attachment& attachment);
  // The same as map_ports() without telling the kernel, before a rewrite().
  void note_ports(const Attachment& attachment);

  // Sends what arrives for a port of one of the host's IPv4 addresses to another port there; with `to` 0, no longer. It
  // wins over port maps, and does not apply to the DNS process's own packets.
  Result<> redirect(const PortMap& port);
  // Before the first rewrite(): keeps an earlier agent's redirects whose server still runs.
  void adopt_redirects();

  Result<> rewrite();
  // Undoes what a reload of the host's firewall has done. True: the table was gone, or replaced by a saved one.
  Result<bool> repair();
  const HostRules& host_rules() const { return host_rules_; }  // as of the last repair()
  // For the ports that have changed since the last call. Walks the whole connection table: milliseconds.
  Result<> forget_stale_flows();

 private:
  using Key = std::tuple<std::string, std::array<uint8_t, 16>, uint16_t, uint8_t>;  // table, address, port, protocol
  struct Mapped {
    std::string owner;
    netfilter::PortEntry entry;
  };
  void change(const Attachment& attachment, bool add, netfilter::Batch& batch);
  void put_entry(const Key& key, Mapped mapped, netfilter::Batch& batch);
  void drop_entry(const Key& key, netfilter::Batch& batch);
  Result<> commit_or_rewrite(netfilter::Batch batch);
  Result<std::vector<uint64_t>> read_handles();

  netfilter::Netfilter socket_;
  std::string table_;
  std::vector<BridgeSettings> bridges_;
  std::map<Key, Mapped> ports_;
  std::set<uint16_t> changed_;
  std::vector<uint64_t> handles_;  // of the table and its rules, as written
  std::optional<uint32_t> repaired_generation_;
  HostRules host_rules_;
};

}  // namespace steppe::network
