#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/client/floating/address_ports.h"
#include "init/base/clock.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::floating {

// The kernel keeps an address for this long without an agent.
inline constexpr std::chrono::seconds kAddressLifetime = std::chrono::minutes(5);

// One floating address in the kernel, with an nftables table that forwards its ports and closes all others. Both
// outlive this object. Calls block. One thread at a time.
class HostAddress {
 public:
  struct Wanted {
    int link = 0;
    std::vector<Forward> forwards;
    bool shares_connections = false;  // An unknown one may be another node's, and so is not reset.
    bool operator==(const Wanted&) const = default;
  };

  explicit HostAddress(const kernel::IpAddress& address);

  // Also renews the address, and restores what others have removed. May be repeated.
  Result<> hold(const Wanted& wanted, MonoTime now);
  Result<> release();

 private:
  Result<> open_netfilter();
  Result<> write_table(const Wanted& wanted);

  const kernel::IpAddress address_;
  const std::string table_;
  std::optional<netfilter::Netfilter> netfilter_;
  Wanted written_;
  uint64_t handle_ = 0;  // of the table, as written
  MonoTime check_due_, renewal_due_;
  bool is_released_ = false;
};

// Removes all floating addresses that agents have left on this host, with their tables. Blocks.
Result<> remove_from_host();

}  // namespace steppe::floating
