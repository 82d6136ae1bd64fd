#include "agent/client/floating/protocol/frames.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"

namespace steppe::floating {
namespace {

using kernel::IpAddress;
using namespace std::string_view_literals;

constexpr size_t kEthernetBytes = 14, kArpBytes = 28, kIpv4Bytes = 20, kIpv6Bytes = 40, kNdpBytes = 24, kTcpBytes = 20;
constexpr Card kBroadcast{0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
constexpr std::string_view kArpOfIpv4 = "\0\1\x08\0\6\4"sv;  // Ethernet, IPv4, and the sizes of their addresses
constexpr uint8_t kArpRequest = 1, kSolicitation = 135, kAdvertisement = 136, kNdpHopLimit = 255;

// A claim is this mark, the address's size (1 byte), the address (16), the cluster (4), the phase (1), the standing (1)
// and the index (8). The number of other cards (1) and those (6 each) may follow, and a later release may append more.
constexpr std::string_view kClaimMark = "steppe\0\1"sv;
constexpr size_t kClaimFieldBytes = 14;

std::string wire(const Card& card) { return {card.begin(), card.end()}; }
std::string wire(const IpAddress& address) { return {address.bytes.begin(), address.bytes.begin() + address.size}; }

std::string big_endian(uint64_t value, size_t size) {
  std::string bytes;
  for (size_t left = size; left > 0; --left) bytes += static_cast<char>(value >> (8 * (left - 1)));
  return bytes;
}

uint64_t number_at(std::string_view bytes, size_t offset, size_t size) {
  uint64_t value = 0;
  for (const char byte : bytes.substr(offset, size)) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

Card card_at(std::string_view bytes, size_t offset) {
  Card card{};
  std::ranges::copy(bytes.substr(offset, card.size()), card.begin());
  return card;
}

std::string ethernet(const Card& to, const Card& from, uint16_t type) {
  return wire(to) + wire(from) + big_endian(type, 2);
}

std::string arp_request(const Card& from, const IpAddress& sender, const IpAddress& target) {
  return ethernet(kBroadcast, from, kArpType) + std::string(kArpOfIpv4) + big_endian(kArpRequest, 2) + wire(from) +
         wire(sender) + wire(Card{}) + wire(target);
}

// RFC 1071. Requires an even size.
uint16_t internet_checksum(std::string_view bytes) {
  uint64_t sum = 0;
  for (size_t at = 0; at < bytes.size(); at += 2) sum += number_at(bytes, at, 2);
  while (sum > UINT16_MAX) sum = (sum & UINT16_MAX) + (sum >> 16);
  return static_cast<uint16_t>(~sum);
}

// A solicitation goes to the target's solicited-node group, and an advertisement to all nodes.
std::string ndp_frame(uint8_t type, const Card& from, const IpAddress& source, const IpAddress& target) {
  constexpr uint32_t kOverride = 0x2000'0000, kVersion6 = 0x6000'0000;
  constexpr uint16_t kSourceCardOption = 0x0101, kTargetCardOption = 0x0201;
  const bool asks = type == kSolicitation;
  const std::string group =
      "\xff\x02" + std::string(9, '\0') + (asks ? "\x01\xff" + wire(target).substr(13) : big_endian(1, 5));

  std::string message = big_endian(type, 1) + big_endian(0, 3) + big_endian(asks ? 0 : kOverride, 4) + wire(target) +
                        big_endian(asks ? kSourceCardOption : kTargetCardOption, 2) + wire(from);
  const std::string pseudo_header =
      wire(source) + group + big_endian(message.size(), 4) + big_endian(kIcmpv6Protocol, 4);
  message.replace(2, 2, big_endian(internet_checksum(pseudo_header + message), 2));

  const Card to = card_at(big_endian(0x3333, 2) + group.substr(12), 0);  // RFC 2464 section 7
  return ethernet(to, from, kIpv6Type) + big_endian(kVersion6, 4) + big_endian(message.size(), 2) +
         big_endian(kIcmpv6Protocol, 1) + big_endian(kNdpHopLimit, 1) + wire(source) + group + message;
}

std::string claim_prefix(const IpAddress& address) {
  return std::string(kClaimMark) + big_endian(address.size, 1) +
         std::string(address.bytes.begin(), address.bytes.end());
}

std::optional<Heard> read_arp(std::string_view packet, const IpAddress& address) {
  if (packet.size() < kArpBytes || !packet.starts_with(kArpOfIpv4)) return std::nullopt;

  const Card sender = card_at(packet, 8);
  if (packet.substr(14, 4) == wire(address)) return Heard{Heard::Kind::kAnswer, sender};

  const bool is_probe = number_at(packet, 14, 4) == 0;
  if (is_probe || number_at(packet, 6, 2) != kArpRequest || packet.substr(24, 4) != wire(address)) return std::nullopt;
  return Heard{Heard::Kind::kQuestion, sender};
}

std::optional<Heard> read_ndp(std::string_view packet, const Card& sender, const IpAddress& address) {
  if (packet.size() < kIpv6Bytes + kNdpBytes || number_at(packet, 6, 1) != kIcmpv6Protocol) return std::nullopt;
  // A packet that was routed has a lower hop limit (RFC 4861 section 7.1).
  if (number_at(packet, 7, 1) != kNdpHopLimit) return std::nullopt;

  const uint64_t type = number_at(packet, kIpv6Bytes, 1);
  const bool is_source = packet.substr(8, 16) == wire(address);
  const bool is_target = packet.substr(kIpv6Bytes + 8, 16) == wire(address);
  if ((type == kAdvertisement && is_target) || (type == kSolicitation && is_source))
    return Heard{Heard::Kind::kAnswer, sender};
  if (type == kSolicitation && is_target) return Heard{Heard::Kind::kQuestion, sender};
  return std::nullopt;
}

std::optional<Heard> read_claim(std::string_view packet, const Card& sender, const IpAddress& address) {
  const std::string prefix = claim_prefix(address);
  if (!packet.starts_with(prefix) || packet.size() < prefix.size() + kClaimFieldBytes) return std::nullopt;

  packet.remove_prefix(prefix.size());
  Claim claim{.cluster = static_cast<uint32_t>(number_at(packet, 0, 4)),
              .rank = {static_cast<Standing>(number_at(packet, 5, 1)), number_at(packet, 6, 8)},
              .phase = static_cast<Phase>(number_at(packet, 4, 1))};
  if (claim.phase > Phase::kLeaving || claim.rank.standing > Standing::kRegular) return std::nullopt;

  const std::string_view cards = packet.substr(std::min(kClaimFieldBytes + 1, packet.size()));
  const size_t count = number_at(packet, kClaimFieldBytes, 1);
  if (count <= kMaxOtherCards && count * sender.size() <= cards.size()) {
    for (size_t i = 0; i < count; ++i) claim.other_cards.push_back(card_at(cards, i * sender.size()));
  }
  return Heard{Heard::Kind::kClaim, sender, std::move(claim)};
}

}  // namespace

std::string card_text(const Card& card) {
  std::string text;
  for (const uint8_t byte : card) text += std::format("{}{:02x}", text.empty() ? "" : ":", byte);
  return text;
}

std::optional<Card> parse_card(std::string_view text) {
  std::string digits(text);
  std::erase(digits, ':');
  const Result<std::string> bytes = unhex(digits);
  if (!bytes.ok() || bytes->size() != Card().size()) return std::nullopt;
  return card_at(*bytes, 0);
}

std::string probe_frame(const Card& from, const IpAddress& own, const IpAddress& address) {
  return address.size == 4 ? arp_request(from, IpAddress{4}, address) : ndp_frame(kSolicitation, from, own, address);
}

std::string announcement_frame(const Card& from, const IpAddress& address) {
  return address.size == 4 ? arp_request(from, address, address) : ndp_frame(kAdvertisement, from, address, address);
}

std::string claim_frame(const Card& from, const IpAddress& address, const Claim& claim) {
  std::string cards = claim.other_cards.empty() ? "" : big_endian(claim.other_cards.size(), 1);
  for (const Card& card : claim.other_cards) cards += wire(card);

  return ethernet(kBroadcast, from, kClaimType) + claim_prefix(address) + big_endian(claim.cluster, 4) +
         static_cast<char>(claim.phase) + static_cast<char>(claim.rank.standing) + big_endian(claim.rank.index, 8) +
         cards;
}

std::optional<Heard> read_frame(std::string_view frame, const IpAddress& address) {
  if (frame.size() < kEthernetBytes) return std::nullopt;

  const std::string_view packet = frame.substr(kEthernetBytes);
  switch (number_at(frame, 12, 2)) {
    case kArpType: return read_arp(packet, address);
    case kIpv6Type: return read_ndp(packet, card_at(frame, 6), address);
    case kClaimType: return read_claim(packet, card_at(frame, 6), address);
    default: return std::nullopt;
  }
}

std::optional<Segment> read_segment(std::string_view frame, const IpAddress& address) {
  constexpr uint16_t kFragmentOffsetBits = 0x1fff, kSynBit = 0x02;
  if (frame.size() < kEthernetBytes + kIpv4Bytes + kTcpBytes) return std::nullopt;

  const bool is_ipv4 = address.size == 4;
  const size_t destination = is_ipv4 ? kIpv4Destination : kIpv6Destination;
  const size_t tcp = kEthernetBytes + (is_ipv4 ? 4 * (number_at(frame, kEthernetBytes, 1) & 0x0f) : kIpv6Bytes);
  if (number_at(frame, 12, 2) != (is_ipv4 ? kIpv4Type : kIpv6Type) || frame.size() < tcp + kTcpBytes)
    return std::nullopt;
  if (number_at(frame, is_ipv4 ? kIpv4Protocol : kIpv6Protocol, 1) != kTcpProtocol) return std::nullopt;
  if (is_ipv4 && (number_at(frame, kEthernetBytes + 6, 2) & kFragmentOffsetBits) != 0) return std::nullopt;
  if (frame.substr(destination, address.size) != wire(address)) return std::nullopt;

  std::string connection(frame.substr(destination - address.size, address.size));
  connection += frame.substr(tcp, 4);
  return Segment{std::move(connection), (number_at(frame, tcp + 13, 1) & kSynBit) != 0};
}

}  // namespace steppe::floating
