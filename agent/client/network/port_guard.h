#pragma once

#include <mutex>
#include <optional>
#include <set>

#include "agent/client/network/guard_plan.h"
#include "agent/schema/ports.pb.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::network {

// Keeps the tables of guard_tables.h. They last while the agent is down, and a file lets the next agent write the same
// ones without a server. A node that has nothing to guard gets neither. While the agent runs, each table has a copy that
// a reload of the host's firewall cannot remove.
//
// The setters only note a change, on any thread. update() blocks, and takes one thread at a time.
class PortGuard {
 public:
  struct Settings {
    std::string directory;  // of its file
    std::string table, boot_id;
    std::vector<std::string> bridges;
  };

  // Reads the file. Blocks.
  explicit PortGuard(Settings settings);

  void set_rules(const schema::PortRules& rules, const std::string& node_id);
  void set_ports(const std::string& owner, const schema::GuardedPorts& ports);
  void remove_ports(const std::string& owner);
  // A namespace on a bridge. Update after the first before it has a link, and after the second before its addresses are
  // given out again.
  void set_link(const Attachment& attachment);
  void remove_link(const std::string& id);

  bool has_rules() const;
  std::set<std::string> owners() const;
  bool is_idle() const;  // update() has nothing to do or to repair
  std::string fault() const;  // why the last update() has failed

  // Writes what has changed, and what another program has removed.
  Result<> update();

 private:
  Result<> save(const schema::PortGuardRecord& record);
  Result<> write_tables();
  Result<> write_table(uint8_t family, const std::string& name);
  void write_owned_copy(uint8_t family, const std::string& name);
  Result<> keep_tables();
  Result<std::vector<uint64_t>> read_handles();

  const Settings settings_;

  mutable std::mutex mutex_;  // guards this group
  schema::PortGuardRecord record_;
  std::map<std::string, GuardLink> links_;
  std::string fault_;
  bool has_changed_ = false, is_active_ = false;

  // Used by update() only.
  std::optional<schema::PortGuardRecord> saved_;
  GuardPlan plan_;
  std::optional<GuardPlan> written_;  // absent: the kernel's tables are not known
  std::optional<netfilter::Netfilter> socket_;
  kernel::Fd claim_;
  std::vector<uint64_t> handles_;
  uint32_t checked_generation_ = 0;
};

std::string guard_table_name(const std::string& group_bridge);
Result<> remove_guard_tables(netfilter::Netfilter& socket, const std::string& table);

}  // namespace steppe::network
