#include "init/sys/ports/host_port.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {
namespace {

std::string port_text(const HostPort& port, Transport transport) {
  const std::string address = port.address.size == 0 ? "*" : port.address.text();
  return std::format("{} {}:{}", transport == Transport::kTcp ? "TCP" : "UDP",
                     port.address.size == 16 ? "[" + address + "]" : address, port.port);
}

Result<Fd> bind_port(const HostPort& port, Transport transport) {
  const bool ipv6 = port.address.size == 16;
  const int type = transport == Transport::kTcp ? SOCK_STREAM : SOCK_DGRAM;
  Fd socket(::socket(ipv6 ? AF_INET6 : AF_INET, type | SOCK_CLOEXEC, 0));
  if (!socket) return Error::from_errno(errno, "make a socket");

  // An address may be away for a while, and connections in TIME_WAIT own nothing.
  const int on = 1;
  (void)::setsockopt(socket.get(), IPPROTO_IP, IP_FREEBIND, &on, sizeof on);
  if (transport == Transport::kTcp) (void)::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);

  sockaddr_in four{.sin_family = AF_INET, .sin_port = htons(port.port)};
  sockaddr_in6 six{.sin6_family = AF_INET6, .sin6_port = htons(port.port)};
  std::memcpy(&four.sin_addr, port.address.bytes.data(), sizeof four.sin_addr);
  std::memcpy(&six.sin6_addr, port.address.bytes.data(), sizeof six.sin6_addr);
  const int bound = ipv6 ? ::bind(socket.get(), reinterpret_cast<sockaddr*>(&six), sizeof six)
                         : ::bind(socket.get(), reinterpret_cast<sockaddr*>(&four), sizeof four);
  if (bound == 0) return socket;

  const int number = errno;
  if (number == EADDRINUSE) return {Code::kUnavailable, port_text(port, transport) + ": address already in use"};
  return Error::from_errno(number, "bind " + port_text(port, transport));
}

// The kernel prints an address as 32-bit words of a little-endian host.
IpAddress listed_address(std::string_view text) {
  std::string bytes = unhex(lower(text)).value_or("");
  if (bytes.size() != 4 && bytes.size() != 16) return {};

  for (auto word = bytes.begin(); word != bytes.end(); word += 4) std::reverse(word, word + 4);
  if (bytes.starts_with(std::string(10, '\0') + "\xff\xff")) bytes.erase(0, 12);

  IpAddress out{.size = static_cast<uint8_t>(bytes.size())};
  std::ranges::copy(bytes, out.bytes.begin());
  return out;
}

bool holds_socket(const Beneath& proc, const std::string& pid, std::string_view link) {
  return std::ranges::any_of(or_default(proc.list(pid + "/fd")), [&](const DirectoryEntry& entry) {
    char target[64];
    const ssize_t n = ::readlinkat(proc.fd(), std::format("{}/fd/{}", pid, entry.name).c_str(), target, sizeof target);
    return n > 0 && std::string_view(target, static_cast<size_t>(n)) == link;
  });
}

}  // namespace

Result<Fd> reserve_port(const HostPort& port, Transport transport) {
  STEPPE_TRY(Fd socket, bind_port(port, transport));

  sock_filter drop_all = BPF_STMT(BPF_RET | BPF_K, 0);
  const sock_fprog filter{1, &drop_all};
  // Without the filter, packets that miss the port map would only wait in the socket.
  (void)::setsockopt(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter);

  // Only a listening socket keeps out those with SO_REUSEADDR.
  if (transport == Transport::kTcp && ::listen(socket.get(), 1) != 0) return Error::from_errno(errno, "listen");
  return socket;
}

std::vector<PortListener> parse_listeners(std::string_view table, Transport transport, const HostPort& port) {
  const std::string suffix = port.port == 0 ? "" : std::format(":{:04X}", port.port);
  const std::string_view waiting = transport == Transport::kTcp ? "0A" : "07";  // TCP_LISTEN; not connected

  std::vector<PortListener> out;
  for (const std::string_view line : split(table, '\n')) {
    if (!line.contains(suffix)) continue;
    std::vector<std::string_view> fields = split(line, ' ');
    std::erase(fields, "");
    if (fields.size() < 10 || !fields[1].ends_with(suffix) || fields[3] != waiting) continue;

    const size_t colon = fields[1].find(':');
    const IpAddress address = listed_address(fields[1].substr(0, colon));
    uint16_t number = 0;
    (void)std::from_chars(fields[1].data() + (colon + 1), fields[1].data() + fields[1].size(), number, 16);

    const bool wildcard = address.bytes == IpAddress().bytes && address.size >= port.address.size;
    if (address.size != 0 && (wildcard || port.address.size == 0 || address == port.address)) {
      out.push_back({transport, {address, number}, parse_uint(fields[9]).value_or(0)});
    }
  }
  return out;
}

std::vector<PortListener> find_listeners(const HostPort& port) {
  std::vector<PortListener> out;
  const auto read = [&](const std::string& name, Transport transport) {
    const std::string table = read_host_file("/proc/thread-self/net/" + name, Bytes::mib(64)).value_or("");
    std::ranges::copy(parse_listeners(table, transport, port), std::back_inserter(out));
  };

  // Listing TCP sockets takes milliseconds. A socket that is only bound is in nobody's way.
  if (!bind_port(port, Transport::kTcp).ok()) {
    read("tcp", Transport::kTcp);
    read("tcp6", Transport::kTcp);
  }
  read("udp", Transport::kUdp);
  read("udp6", Transport::kUdp);
  return out;
}

std::string describe_listener(const PortListener& listener) {
  const std::string where = port_text(listener.bound, listener.transport);
  const Result<Beneath> proc = Beneath::at("/proc");
  if (!proc.ok()) return "a program on " + where;

  const std::string link = std::format("socket:[{}]", listener.inode);
  for (const DirectoryEntry& entry : or_default(proc->list(""))) {
    if (!parse_uint(entry.name).ok() || !holds_socket(*proc, entry.name, link)) continue;
    const std::string name = read_host_file(std::format("/proc/{}/comm", entry.name)).value_or("");
    return std::format("{} (pid {}) on {}", to_utf8(trim(name)), entry.name, where);
  }
  return "a program on " + where;
}

}  // namespace steppe::kernel
