#include "agent/client/floating/address_link.h"

#include <algorithm>
#include <set>

#include "agent/client/floating/protocol/contest.h"
#include "init/io/wait.h"
#include "init/sys/floating/frame_socket.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::floating {
namespace {

constexpr int kFramesPerTurn = 512;
constexpr size_t kMaxRelayedBytes = 66'000;  // The kernel merges segments up to 64 KiB.
// The segments of further ones are relayed too, and the predecessor drops them.
constexpr size_t kMaxOwnConnections = 65'536;

Result<> send_frame(const kernel::Fd& fd, const std::string& frame) {
  const Result<size_t> sent = kernel::write_now(fd.get(), as_bytes(frame));
  return sent.ok() ? Result<>() : Result<>(sent.error());
}

}  // namespace

Result<AddressLink> AddressLink::open(const kernel::IpAddress& address) {
  STEPPE_TRY(const HostNetworks host, read_host_networks());
  STEPPE_TRY(const LocalNetwork network, host.network_for(address));

  kernel::FrameChoice discovery{address.size == 4 ? kArpType : kIpv6Type};
  if (address.size != 4) discovery.bytes.push_back({kIpv6Protocol, kIcmpv6Protocol});
  STEPPE_TRY(kernel::Fd claims, kernel::open_frame_socket(network.link, {kClaimType}));
  STEPPE_TRY(kernel::Fd neighbours, kernel::open_frame_socket(network.link, discovery));
  return AddressLink{address, network, host.cards_beside(network.card), std::move(claims), std::move(neighbours)};
}

std::vector<Heard> AddressLink::receive() const {
  std::vector<Heard> all;
  std::array<std::byte, 128 + kMaxOtherCards * sizeof(Card)> frame{};
  // Claims come last, since one that gives the address up cancels its node's earlier answers.
  for (const int fd : {neighbours.get(), claims.get()}) {
    for (int count = 0; count < kFramesPerTurn; ++count) {
      const Result<size_t> size = kernel::read_now(fd, frame);
      if (!size.ok()) break;

      const std::optional<Heard> heard = read_frame(as_text({frame.data(), *size}), address);
      if (heard && heard->sender != network.card && !std::ranges::contains(other_cards, heard->sender))
        all.push_back(*heard);
    }
  }
  return all;
}

Result<> AddressLink::probe() const { return send_frame(neighbours, probe_frame(network.card, network.own, address)); }

Result<> AddressLink::announce() const { return send_frame(neighbours, announcement_frame(network.card, address)); }

Result<> AddressLink::claim(Claim claim) const {
  claim.other_cards = other_cards;
  return send_frame(claims, claim_frame(network.card, address, claim));
}

io::Task<Result<std::string>> find_user(io::Loop& loop, kernel::IpAddress address, std::stop_token stop) {
  const auto open_link = [&] { return AddressLink::open(address); };
  STEPPE_CO_TRY(const AddressLink link, co_await io::run_blocking(loop, open_link));

  for (int probe = 0; probe < kProbes; ++probe) {
    STEPPE_CO_TRY_VOID(link.probe());
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, kProbePause, stop));
    for (const Heard& heard : link.receive()) {
      if (heard.kind == Heard::Kind::kAnswer) co_return card_text(heard.sender);
    }
  }
  co_return std::string();
}

Result<kernel::Fd> open_relay(const AddressLink& link) {
  const bool is_ipv4 = link.address.size == 4;
  kernel::FrameChoice choice{.ether_type = is_ipv4 ? kIpv4Type : kIpv6Type, .has_offload_header = true};
  choice.bytes.push_back({is_ipv4 ? kIpv4Protocol : kIpv6Protocol, kTcpProtocol});
  for (uint32_t at = 0; at < link.address.size; ++at)
    choice.bytes.push_back({(is_ipv4 ? kIpv4Destination : kIpv6Destination) + at, link.address.bytes[at]});
  return kernel::open_frame_socket(link.network.link, choice);
}

io::Task<void> relay_connections(io::Loop& loop, const AddressLink& link, kernel::Fd relay, Card to,
                                 std::stop_token stop) {
  const io::Deadline until_stop{.stop = std::move(stop)};
  std::set<std::string> own;
  std::vector<std::byte> buffer(kMaxRelayedBytes);
  std::byte* const frame = buffer.data() + kernel::kOffloadHeaderBytes;

  while ((co_await io::wait_ready(loop, relay.get(), io::Readiness::kReadable, until_stop)).ok()) {
    for (int count = 0; count < kFramesPerTurn; ++count) {
      const size_t size = kernel::read_now(relay.get(), buffer).value_or(0);
      if (size < kernel::kOffloadHeaderBytes) break;

      const std::optional<Segment> segment =
          read_segment(as_text({frame, size - kernel::kOffloadHeaderBytes}), link.address);
      if (segment && segment->is_syn && own.size() < kMaxOwnConnections) own.insert(segment->connection);
      if (!segment || segment->is_syn || own.contains(segment->connection)) continue;

      std::ranges::copy(std::as_bytes(std::span(to)), frame);
      std::ranges::copy(std::as_bytes(std::span(link.network.card)), frame + to.size());
      (void)kernel::write_now(relay.get(), {buffer.data(), size});  // TCP repeats what is lost.
    }
  }
}

}  // namespace steppe::floating
