#include "agent/routes/dual_stack.h"

#include "init/base/or_default.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::agent {
namespace {

constexpr const char* kAnyIpv4 = "0.0.0.0";

struct PeerGuard {
  Ipv6Peers peers;
  log::Logger logger;
  bool warned = false;

  bool admits(const io::Address& peer) {
    if (peers == Ipv6Peers::kAll || is_nearby(peer.ip, {}) ||
        is_nearby(peer.ip, or_default(device::enumerate_interfaces())))
      return true;

    if (!std::exchange(warned, true)) {
      logger.warn(
          "refused an IPv6 peer from another network, as this port has no authentication: turn on ACLs and TLS, or set "
          "bind_addr = \"::\"",
          {{"peer", peer.ip}});
    }
    return false;
  }
};

class DualListener final : public io::Listener {
 public:
  DualListener(std::unique_ptr<io::Listener> below, PeerGuard guard)
      : below_(std::move(below)), guard_(std::move(guard)) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    while (true) {
      STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await below_->accept(deadline));
      if (guard_.admits(stream->peer())) co_return stream;
    }
  }
  io::Address local() const override { return {.ip = kAnyIpv4, .port = below_->local().port}; }

 private:
  std::unique_ptr<io::Listener> below_;
  PeerGuard guard_;
};

class DualDatagrams final : public io::DatagramSocket {
 public:
  DualDatagrams(std::unique_ptr<io::DatagramSocket> below, PeerGuard guard)
      : below_(std::move(below)), guard_(std::move(guard)) {}

  io::Task<Result<Received>> receive(ByteSpan into, io::Deadline deadline) override {
    while (true) {
      STEPPE_CO_TRY(Received received, co_await below_->receive(into, deadline));
      if (guard_.admits(received.from)) co_return received;
    }
  }
  // Linux takes an IPv4 destination as it is on a UDP socket of both families.
  io::Task<Result<>> send(ByteView bytes, io::Address to, io::Deadline deadline) override {
    return below_->send(bytes, std::move(to), std::move(deadline));
  }
  io::Address local() const override { return {.ip = kAnyIpv4, .port = below_->local().port}; }

 private:
  std::unique_ptr<io::DatagramSocket> below_;
  PeerGuard guard_;
};

class DualNetwork final : public io::Network {
 public:
  DualNetwork(std::unique_ptr<io::Network> below, std::map<uint16_t, Ipv6Peers> ports, log::Logger logger)
      : below_(std::move(below)), ports_(std::move(ports)), logger_(std::move(logger)) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> connect(io::Address to, io::Deadline deadline) override {
    return below_->connect(std::move(to), std::move(deadline));
  }

  Result<std::unique_ptr<io::Listener>> listen(const io::Address& at) override {
    if (!is_dual(at)) return below_->listen(at);

    auto both = below_->listen({.ip = "::", .port = at.port});
    if (!both.ok()) return below_->listen(at);
    return std::unique_ptr<io::Listener>(std::make_unique<DualListener>(*std::move(both), guard_of(at)));
  }

  Result<std::unique_ptr<io::DatagramSocket>> bind_datagram(const io::Address& at) override {
    if (!is_dual(at)) return below_->bind_datagram(at);

    auto both = below_->bind_datagram({.ip = "::", .port = at.port});
    if (!both.ok()) return below_->bind_datagram(at);
    return std::unique_ptr<io::DatagramSocket>(std::make_unique<DualDatagrams>(*std::move(both), guard_of(at)));
  }

 private:
  bool is_dual(const io::Address& at) const { return at.ip == kAnyIpv4 && at.port != 0 && ports_.contains(at.port); }
  PeerGuard guard_of(const io::Address& at) const { return {ports_.at(at.port), logger_}; }

  std::unique_ptr<io::Network> below_;
  std::map<uint16_t, Ipv6Peers> ports_;
  log::Logger logger_;
};

}  // namespace

bool is_nearby(std::string_view ip, const std::vector<device::Interface>& interfaces) {
  if (!ip.contains(':')) return true;

  const kernel::IpAddress peer = or_default(kernel::IpAddress::parse(ip));
  for (const char* network : {"::1/128", "fe80::/10", "fc00::/7"}) {
    if (kernel::IpPrefix::parse(network)->contains(peer)) return true;
  }

  for (const device::Interface& interface : interfaces) {
    for (const device::InterfaceAddress& own : interface.addresses) {
      const kernel::IpPrefix link{or_default(kernel::IpAddress::parse(own.text)), own.prefix};
      if (own.ipv6 && link.contains(peer)) return true;
    }
  }
  return false;
}

std::unique_ptr<io::Network> with_dual_stack(std::unique_ptr<io::Network> below, std::map<uint16_t, Ipv6Peers> ports,
                                             log::Logger logger) {
  return std::make_unique<DualNetwork>(std::move(below), std::move(ports), std::move(logger));
}

}  // namespace steppe::agent
