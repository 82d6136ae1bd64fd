#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "agent/network/bridge.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::network {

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

  Result<> rewrite();
  // Puts back what a reload of the host's firewall has removed. True: the table was gone.
  Result<bool> repair();
  // For the ports that have changed since the last call. Walks the whole connection table: milliseconds.
  Result<> forget_stale_flows();

 private:
  using Key = std::tuple<std::string, std::array<uint8_t, 16>, uint16_t>;  // table, address, port
  struct Mapped {
    std::string owner;
    netfilter::PortEntry entry;
  };
  void change(const Attachment& attachment, bool add, netfilter::Batch& batch);
  Result<> commit_or_rewrite(netfilter::Batch batch);
  Result<> pass_foreign_forward_chain(uint8_t family);

  netfilter::Netfilter socket_;
  std::string table_;
  std::vector<BridgeSettings> bridges_;
  std::map<Key, Mapped> ports_;
  std::set<uint16_t> changed_;
};

}  // namespace steppe::network
