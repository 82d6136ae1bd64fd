#include "init/io/posix_net.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <format>
#include <utility>

#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/io/links.h"
#include "init/io/posix_sockets.h"
#include "init/io/ready_wait.h"
#include "init/io/socket_opener.h"

namespace steppe::io {

Result<Address> Address::parse(std::string_view text) {
  Address address;
  if (text.starts_with("unix:")) {
    address.unix_path = text.substr(5);
    if (address.unix_path.starts_with("//")) address.unix_path.erase(0, 2);
    if (!address.unix_path.starts_with('/')) return Error(Code::kInvalid, concat({"not an absolute socket path: \"", text, "\""}));
    return address;
  }
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return Error(Code::kInvalid, concat({"address without a port: \"", text, "\""}));
  std::string_view ip = text.substr(0, colon);
  if (ip.starts_with('[') && ip.ends_with(']')) ip = ip.substr(1, ip.size() - 2);
  STEPPE_TRY(const uint64_t port, parse_uint(text.substr(colon + 1)).wrap("port"));
  if (port > 65535) return Error(Code::kInvalid, concat({"port out of range: ", std::to_string(port)}));
  address.ip = ip;
  address.port = static_cast<uint16_t>(port);
  unsigned char binary[16];
  if (inet_pton(AF_INET, address.ip.c_str(), binary) != 1 && inet_pton(AF_INET6, address.ip.c_str(), binary) != 1) {
    return Error(Code::kInvalid, concat({"not an IP address: \"", ip, "\""}));
  }
  return address;
}

std::string Address::text() const {
  if (!unix_path.empty()) return "unix:" + unix_path;
  return concat({ip.contains(':') ? concat({"[", ip, "]"}) : ip, ":", std::to_string(port)});
}

namespace {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
};

Result<SocketAddress> to_kernel(const Address& address) {
  SocketAddress out;
  if (!address.unix_path.empty()) {
    auto& un = reinterpret_cast<sockaddr_un&>(out.storage);
    if (address.unix_path.size() >= sizeof un.sun_path) {
      return Error(Code::kInvalid, concat({"socket path longer than ", std::to_string(sizeof un.sun_path - 1),
                                           " bytes: ", address.unix_path}));
    }
    un.sun_family = AF_UNIX;
    std::memcpy(un.sun_path, address.unix_path.c_str(), address.unix_path.size() + 1);
    out.size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.unix_path.size() + 1);
    return out;
  }
  auto& v4 = reinterpret_cast<sockaddr_in&>(out.storage);
  if (inet_pton(AF_INET, address.ip.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(address.port);
    out.size = sizeof v4;
    return out;
  }
  auto& v6 = reinterpret_cast<sockaddr_in6&>(out.storage);
  const size_t percent = address.ip.find('%');  // The index of a link follows it: "fe80::1%2".
  if (percent != std::string::npos) v6.sin6_scope_id = static_cast<uint32_t>(parse_uint(address.ip.substr(percent + 1)).value_or(0));
  if (inet_pton(AF_INET6, address.ip.substr(0, percent).c_str(), &v6.sin6_addr) != 1) {
    return Error(Code::kInvalid, concat({"not an IP address: \"", address.ip, "\""}));
  }
  v6.sin6_family = AF_INET6;
  v6.sin6_port = htons(address.port);
  out.size = sizeof v6;
  return out;
}

Address from_kernel(const SocketAddress& from) {
  Address address;
  char text[INET6_ADDRSTRLEN];
  switch (from.storage.ss_family) {
    case AF_INET: {
      const auto& v4 = reinterpret_cast<const sockaddr_in&>(from.storage);
      address.ip = inet_ntop(AF_INET, &v4.sin_addr, text, sizeof text);
      address.port = ntohs(v4.sin_port);
      break;
    }
    case AF_INET6: {
      const auto& v6 = reinterpret_cast<const sockaddr_in6&>(from.storage);
      // A socket of both families knows an IPv4 peer as ::ffff:192.0.2.1.
      const bool mapped = IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr);
      address.ip = inet_ntop(mapped ? AF_INET : AF_INET6, v6.sin6_addr.s6_addr + (mapped ? 12 : 0), text, sizeof text);
      address.port = ntohs(v6.sin6_port);
      break;
    }
    default: {
      const auto& un = reinterpret_cast<const sockaddr_un&>(from.storage);
      address.unix_path = from.size > offsetof(sockaddr_un, sun_path) ? un.sun_path : "";
      break;
    }
  }
  return address;
}

Address own_name(int fd) {
  SocketAddress address;
  address.size = sizeof address.storage;
  if (getsockname(fd, address.get(), &address.size) != 0) return {};
  return from_kernel(address);
}

// Small pieces go at once, and a peer that vanished without a word is an error after some two minutes: whoever only waits
// for it would wait for ever. Fails on Unix sockets, whose peers cannot vanish.
void tune_tcp(int fd) {
  const int on = 1, idle_s = 30, interval_s = 15, probes = 6;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

// A connection to this host is usually made by the time that connect(2) returns.
bool is_connected(int fd) {
  pollfd asked{.fd = fd, .events = POLLOUT};
  return poll(&asked, 1, 0) == 1 && asked.revents == POLLOUT;
}

class FdStream final : public Stream {
 public:
  // `peer` is kept: the kernel forgets the address of a connection that was reset.
  FdStream(Loop& loop, int fd, Address peer) : loop_(loop), fd_(fd), peer_(std::move(peer)) { loop_.keep(fd_); }
  ~FdStream() override {
    if (silence_timer_) loop_.cancel_timer(*silence_timer_);
    loop_.closing(fd_);
    close(fd_);
  }

  Task<Result<size_t>> read(ByteSpan into, Deadline deadline) override {
    while (true) {
      if (std::exchange(drained_, false)) STEPPE_CO_TRY_VOID(co_await ReadyWait(loop_, fd_, Readiness::kReadable, deadline));
      const ssize_t count = recv(fd_, into.data(), into.size(), 0);
      if (count <= 0 && is_silent_) co_return Error::from_errno(ETIMEDOUT, "recv");
      if (count >= 0) {
        drained_ = static_cast<size_t>(count) < into.size();
        co_return static_cast<size_t>(count);
      }
      if (errno == EINTR) continue;
      if (errno != EAGAIN) co_return Error::from_errno(errno, "recv");
      drained_ = true;
    }
  }

  Task<Result<>> write(ByteView bytes, Deadline deadline) override {
    while (!bytes.empty()) {
      const ssize_t count = send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (count >= 0) {
        bytes = bytes.subspan(static_cast<size_t>(count));
        continue;
      }
      if (errno == EINTR) continue;
      if (errno != EAGAIN) co_return Error::from_errno(is_silent_ ? ETIMEDOUT : errno, "send");
      STEPPE_CO_TRY_VOID(co_await wait_ready(loop_, fd_, Readiness::kWritable, deadline));
    }
    co_return Result<>();
  }

  // TCP_USER_TIMEOUT would also end a connection whose peer answers, but reads nothing for that long (tcp(7)).
  void watch_silence(Duration limit) {
    silence_timer_.reset();
    tcp_info info{};
    socklen_t size = sizeof info;
    if (getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return;

    const bool is_unanswered = info.tcpi_retransmits > 0 || info.tcpi_probes > 1;
    is_silent_ = is_unanswered && std::chrono::milliseconds(info.tcpi_last_ack_recv) >= limit;
    if (is_silent_) shutdown(fd_, SHUT_RDWR);
    else silence_timer_ = loop_.start_timer(loop_.now() + limit / 8, [this, limit] { watch_silence(limit); });
  }

  Result<> shutdown_write() override {
    if (shutdown(fd_, SHUT_WR) != 0) return Error::from_errno(errno, "shutdown");
    return {};
  }
  Address peer() const override { return peer_; }
  int fd() const { return fd_; }

 private:
  Loop& loop_;
  const int fd_;
  const Address peer_;
  bool drained_ = false;  // the last read took all that was there
  bool is_silent_ = false;
  std::optional<Loop::TimerId> silence_timer_;
};

class FdListener final : public Listener {
 public:
  FdListener(Loop& loop, int fd) : loop_(loop), fd_(fd) {}
  ~FdListener() override { close(fd_); }

  Task<Result<std::unique_ptr<Stream>>> accept(Deadline deadline) override {
    while (true) {
      SocketAddress from;
      from.size = sizeof from.storage;
      const int fd = accept4(fd_, from.get(), &from.size, SOCK_CLOEXEC | SOCK_NONBLOCK);
      if (fd >= 0) {
        tune_tcp(fd);
        co_return std::unique_ptr<Stream>(std::make_unique<FdStream>(loop_, fd, from_kernel(from)));
      }
      if (errno == EINTR || errno == ECONNABORTED) continue;
      if (errno != EAGAIN) co_return Error::from_errno(errno, "accept");
      STEPPE_CO_TRY_VOID(co_await wait_ready(loop_, fd_, Readiness::kReadable, deadline));
    }
  }
  Address local() const override { return own_name(fd_); }

 private:
  Loop& loop_;
  const int fd_;
};

class FdDatagram final : public DatagramSocket {
 public:
  FdDatagram(Loop& loop, int fd) : loop_(loop), fd_(fd) {}
  ~FdDatagram() override { close(fd_); }

  Task<Result<Received>> receive(ByteSpan into, Deadline deadline) override {
    while (true) {
      SocketAddress from;
      from.size = sizeof from.storage;
      const ssize_t count = recvfrom(fd_, into.data(), into.size(), MSG_TRUNC, from.get(), &from.size);
      if (count >= 0 && static_cast<size_t>(count) <= into.size()) {
        co_return Received{from_kernel(from), static_cast<size_t>(count)};
      }
      if (count >= 0 || errno == EINTR || errno == ECONNREFUSED) continue;
      if (errno != EAGAIN) co_return Error::from_errno(errno, "recvfrom");
      STEPPE_CO_TRY_VOID(co_await wait_ready(loop_, fd_, Readiness::kReadable, deadline));
    }
  }

  Task<Result<>> send(ByteView bytes, Address to, Deadline deadline) override {
    STEPPE_CO_TRY(SocketAddress target, to_kernel(to));
    while (true) {
      const ssize_t count = sendto(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL, target.get(), target.size);
      if (count >= 0) co_return Result<>();
      if (errno == EINTR) continue;
      if (errno != EAGAIN) co_return Error::from_errno(errno, "sendto " + to.text());
      STEPPE_CO_TRY_VOID(co_await wait_ready(loop_, fd_, Readiness::kWritable, deadline));
    }
  }
  Address local() const override { return own_name(fd_); }

 private:
  Loop& loop_;
  const int fd_;
};

Result<int> open_socket(const Address& address, SocketAddress& kernel, int type) {
  STEPPE_TRY(kernel, to_kernel(address));
  const int fd = socket(kernel.storage.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return Error::from_errno(errno, "socket " + address.text());
  const int off = 0;  // whatever net.ipv6.bindv6only says
  if (address.ip == "::") setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  return fd;
}

// A socket file that nobody listens on is left by an earlier run; anything else is not ours.
Result<> clear_stale_socket(const std::string& path) {
  struct stat status{};
  if (lstat(path.c_str(), &status) != 0) {
    if (errno == ENOENT) return {};
    return Error::from_errno(errno, "stat " + path);
  }
  if (!S_ISSOCK(status.st_mode)) return Error(Code::kExists, path + ": a file that is not a socket is in the way");
  if (unlink(path.c_str()) != 0) return Error::from_errno(errno, "unlink " + path);
  return {};
}

class PosixNetwork final : public Network {
 public:
  explicit PosixNetwork(Loop& loop, SocketOpener open = {}) : loop_(loop), open_(std::move(open)) {}

  Task<Result<std::unique_ptr<Stream>>> connect(Address to, Deadline deadline) override {
    SocketAddress kernel;
    const auto make = [&] { return open_socket(to, kernel, SOCK_STREAM); };
    STEPPE_CO_TRY(const int fd, open_ ? open_(make) : make());
    auto stream = std::make_unique<FdStream>(loop_, fd, to);
    tune_tcp(fd);
    if (::connect(fd, kernel.get(), kernel.size) != 0) {
      if (errno != EINPROGRESS) co_return Error::from_errno(errno, "connect " + to.text());
      if (!deadline.stop.stop_requested() && is_connected(fd)) co_return std::unique_ptr<Stream>(std::move(stream));

      Result<> ready = co_await wait_ready(loop_, fd, Readiness::kWritable, deadline);
      if (!ready.ok()) co_return std::move(ready).wrap("connect " + to.text()).error();
      int number = 0;
      socklen_t size = sizeof number;
      if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &number, &size) != 0) number = errno;
      if (number != 0) co_return Error::from_errno(number, "connect " + to.text());
    }
    co_return std::unique_ptr<Stream>(std::move(stream));
  }

  Result<std::unique_ptr<Listener>> listen(const Address& at) override {
    SocketAddress kernel;
    STEPPE_TRY(const int fd, open_socket(at, kernel, SOCK_STREAM));
    auto listener = std::make_unique<FdListener>(loop_, fd);
    const int on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (!at.unix_path.empty()) {
      STEPPE_TRY_VOID(clear_stale_socket(at.unix_path));
      fchmod(fd, 0600);  // Linux takes the mode of the socket file from the socket's inode
    }
    if (bind(fd, kernel.get(), kernel.size) != 0) return Error::from_errno(errno, "bind " + at.text());
    // Not through a link: the directory may be a task's, which can put one there.
    if (!at.unix_path.empty() && fchmodat(AT_FDCWD, at.unix_path.c_str(), 0600, AT_SYMLINK_NOFOLLOW) != 0 && errno != ENOTSUP)
      return Error::from_errno(errno, "chmod " + at.unix_path);
    if (::listen(fd, 1024) != 0) return Error::from_errno(errno, "listen " + at.text());
    return std::unique_ptr<Listener>(std::move(listener));
  }

  Result<std::unique_ptr<DatagramSocket>> bind_datagram(const Address& at) override {
    SocketAddress kernel;
    STEPPE_TRY(const int fd, open_socket(at, kernel, SOCK_DGRAM));
    auto bound = std::make_unique<FdDatagram>(loop_, fd);
    if (!at.unix_path.empty()) STEPPE_TRY_VOID(clear_stale_socket(at.unix_path));
    if (bind(fd, kernel.get(), kernel.size) != 0) return Error::from_errno(errno, "bind " + at.text());
    return std::unique_ptr<DatagramSocket>(std::move(bound));
  }

 private:
  Loop& loop_;
  SocketOpener open_;
};

Result<int> bind_descriptor(const Address& at, int type) {
  SocketAddress kernel;
  STEPPE_TRY(const int fd, open_socket(at, kernel, type));

  const int on = 1;
  if (type == SOCK_STREAM) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (bind(fd, kernel.get(), kernel.size) == 0 && (type != SOCK_STREAM || listen(fd, 1024) == 0)) return fd;

  const int number = errno;
  close(fd);
  return Error::from_errno(number, "bind " + at.text());
}

class PosixLinks final : public Links {
 public:
  explicit PosixLinks(Loop& loop) : loop_(loop) {}

  Result<std::vector<Link>> list() override {
    ifaddrs* first = nullptr;
    if (getifaddrs(&first) != 0) return Error::from_errno(errno, "list the network cards");
    const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> all(first, freeifaddrs);
    constexpr unsigned kWanted = IFF_UP | IFF_BROADCAST;
    std::vector<Link> links, without_subnet;
    for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
      if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
      if ((one->ifa_flags & kWanted) != kWanted) continue;
      char text[INET_ADDRSTRLEN] = {};
      inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(one->ifa_addr)->sin_addr, text, sizeof text);
      const std::string_view label = one->ifa_name;  // "eth0:1" for an address with a label
      const auto* mask = reinterpret_cast<const sockaddr_in*>(one->ifa_netmask);
      const bool has_subnet = mask == nullptr || mask->sin_addr.s_addr != INADDR_BROADCAST;
      (has_subnet ? links : without_subnet).push_back({std::string(label.substr(0, label.find(':'))), text});
    }

    // An address without a subnet may be a floating one, so it counts only on a card that has no other.
    std::erase_if(without_subnet, [&](const Link& one) { return std::ranges::contains(links, one.name, &Link::name); });
    links.insert(links.end(), without_subnet.begin(), without_subnet.end());
    return links;
  }

  Result<std::unique_ptr<DatagramSocket>> bind(const Link& link, uint16_t port) override {
    SocketAddress kernel;
    STEPPE_TRY(const int fd, open_socket({.ip = "0.0.0.0", .port = port}, kernel, SOCK_DGRAM));
    auto bound = std::make_unique<FdDatagram>(loop_, fd);
    const int on = 1;
    if (setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) != 0 ||
        (port != 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0) ||
        setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, link.name.data(), static_cast<socklen_t>(link.name.size())) != 0 ||
        ::bind(fd, kernel.get(), kernel.size) != 0) {
      return Error::from_errno(errno, std::format("bind UDP port {} of {}", port, link.name));
    }
    return std::unique_ptr<DatagramSocket>(std::move(bound));
  }

 private:
  Loop& loop_;
};

}  // namespace

std::unique_ptr<Links> make_posix_links(Loop& loop) { return std::make_unique<PosixLinks>(loop); }

std::unique_ptr<Network> make_posix_network(Loop& loop, SocketOpener open) {
  return std::make_unique<PosixNetwork>(loop, std::move(open));
}

std::unique_ptr<Network> make_posix_network(Loop& loop) { return std::make_unique<PosixNetwork>(loop); }

Result<BoundPair> bind_tcp_and_udp(const Address& at) {
  constexpr int kMostTries = 10;
  for (int tries = 1;; ++tries) {
    STEPPE_TRY(const int listener, bind_descriptor(at, SOCK_STREAM));
    const Address bound = own_name(listener);
    const Result<int> datagram = bind_descriptor(bound, SOCK_DGRAM);
    if (datagram.ok()) return BoundPair{listener, *datagram, bound.port};

    close(listener);
    if (at.port != 0 || tries == kMostTries) return datagram.error();
  }
}

Result<BoundPair> bind_tcp(const Address& at) {
  STEPPE_TRY(const int listener, bind_descriptor(at, SOCK_STREAM));
  return BoundPair{.listener = listener, .port = own_name(listener).port};
}

std::unique_ptr<Listener> adopt_listener(Loop& loop, int fd) { return std::make_unique<FdListener>(loop, fd); }

std::unique_ptr<DatagramSocket> adopt_datagram(Loop& loop, int fd) { return std::make_unique<FdDatagram>(loop, fd); }

Result<int> accept_descriptor(int listener) {
  const int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (fd >= 0) return fd;
  return errno == EAGAIN ? Error(Code::kUnavailable, "no connection is waiting") : Error::from_errno(errno, "accept");
}

Result<Address> original_destination(const Stream& stream) {
  constexpr int kOriginalDestination = 80;  // SO_ORIGINAL_DST of linux/netfilter_ipv4.h
  SocketAddress dialled{.size = sizeof(sockaddr_in)};
  const int fd = static_cast<const FdStream&>(stream).fd();
  if (getsockopt(fd, SOL_IP, kOriginalDestination, dialled.get(), &dialled.size) != 0)
    return Error::from_errno(errno, "find a connection's original destination");
  return from_kernel(dialled);
}

Task<Result<>> read_exactly(Stream& stream, ByteSpan into, Deadline deadline) {
  while (!into.empty()) {
    STEPPE_CO_TRY(const size_t count, co_await stream.read(into, deadline));
    if (count == 0) co_return Error(Code::kIo, "stream ended early");
    into = into.subspan(count);
  }
  co_return Result<>();
}

void stop_keepalive(Stream& stream) {
  const int off = 0;
  if (const auto* socket = dynamic_cast<const FdStream*>(&stream))
    setsockopt(socket->fd(), SOL_SOCKET, SO_KEEPALIVE, &off, sizeof off);
}

void limit_silence(Stream& stream, Duration limit) {
  auto* socket = dynamic_cast<FdStream*>(&stream);
  if (socket == nullptr) return;

  const int interval_s = 2;
  setsockopt(socket->fd(), IPPROTO_TCP, TCP_KEEPIDLE, &interval_s, sizeof interval_s);
  setsockopt(socket->fd(), IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
  socket->watch_silence(limit);
}

void limit_unsent_bytes(Stream& stream) {
  const int most = 32 << 10;
  if (const auto* socket = dynamic_cast<const FdStream*>(&stream))
    setsockopt(socket->fd(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &most, sizeof most);
}

// SIOCOUTQ counts from the first unacknowledged byte, also after a reset (tcp_ioctl in net/ipv4/tcp.c).
Result<size_t> unacknowledged_bytes(const Stream& stream) {
  const auto* socket = dynamic_cast<const FdStream*>(&stream);
  int count = 0;
  if (socket != nullptr && ioctl(socket->fd(), SIOCOUTQ, &count) != 0) return Error::from_errno(errno, "SIOCOUTQ");
  return static_cast<size_t>(count);
}

}  // namespace steppe::io
