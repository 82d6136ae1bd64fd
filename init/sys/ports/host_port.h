#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/ip_prefix.h"

// Who has a TCP or UDP port of the calling thread's network namespace.
namespace steppe::kernel {

enum class Transport : uint8_t { kTcp, kUdp };

struct HostPort {
  IpAddress address;  // size 0: every address
  uint16_t port = 0;
};

// A socket that keeps other programs from the port, and receives nothing. kUnavailable: the port is in use.
Result<Fd> reserve_port(const HostPort& port, Transport transport);

struct PortListener {
  Transport transport = Transport::kTcp;
  HostPort bound;
  uint64_t inode = 0;
};

// The sockets of /proc/net/tcp, udp, tcp6 or udp6 (proc_net(5)) that wait for packets to `port`. Its number 0 means any.
// Pure.
std::vector<PortListener> parse_listeners(std::string_view table, Transport transport, const HostPort& port);
// The same of this host, for both transports. Blocks.
std::vector<PortListener> find_listeners(const HostPort& port);
// "sshd (pid 612) on TCP 0.0.0.0:22". Looks at the descriptors of all processes. Blocks.
std::string describe_listener(const PortListener& listener);

}  // namespace steppe::kernel
