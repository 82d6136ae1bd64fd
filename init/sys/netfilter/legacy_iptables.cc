#include "init/sys/netfilter/legacy_iptables.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include "init/sys/kernel/host_file.h"

namespace steppe::netfilter {
namespace {

// IPT_SO_GET_INFO and struct ipt_getinfo of linux/netfilter_ipv4/ip_tables.h, which does not compile as C++.
constexpr int kLegacyGetInfo = 64;
struct LegacyTableInfo {
  char name[32] = "filter";
  uint32_t hooks = 0, hook_entry[5] = {}, underflow[5] = {}, entries = 0, size = 0;
};

}  // namespace

size_t legacy_rules_size() {
  // Asking for a table that is not listed would create it.
  if (!kernel::read_host_file("/proc/thread-self/net/ip_tables_names").value_or("").contains("filter")) return 0;

  const kernel::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  LegacyTableInfo info;
  socklen_t size = sizeof info;
  return ::getsockopt(socket.get(), IPPROTO_IP, kLegacyGetInfo, &info, &size) == 0 ? info.size : 1;
}

}  // namespace steppe::netfilter
