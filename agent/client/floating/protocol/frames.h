#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/ip_prefix.h"

// The Ethernet frames about a floating address: ARP, IPv6 neighbour discovery, and the nodes' claims.
namespace steppe::floating {

inline constexpr uint16_t kIpv4Type = 0x0800, kArpType = 0x0806, kIpv6Type = 0x86dd;
// IEEE 802's first type for local use. No router forwards it, so a task behind a bridge of the node cannot send one.
inline constexpr uint16_t kClaimType = 0x88b5;

// Offsets in a frame.
inline constexpr uint32_t kIpv4Protocol = 23, kIpv4Destination = 30, kIpv6Protocol = 20, kIpv6Destination = 38;
inline constexpr uint8_t kTcpProtocol = 6, kIcmpv6Protocol = 58;

using Card = std::array<uint8_t, 6>;  // a MAC address
std::string card_text(const Card& card);
std::optional<Card> parse_card(std::string_view text);

// The values of both enums are on the wire.
enum class Standing : uint8_t { kStopping = 0, kCanary = 1, kRegular = 2 };
enum class Phase : uint8_t { kGone = 0, kWaiting = 1, kRelaying = 2, kHolding = 3, kLeaving = 4 };

// The higher one gets the address.
struct Rank {
  Standing standing = Standing::kRegular;
  uint64_t index = 0;  // at which the allocation was created
  friend auto operator<=>(const Rank&, const Rank&) = default;
};

inline constexpr size_t kMaxOtherCards = 64;

struct Claim {
  uint32_t cluster = 0;  // a checksum of its id
  Rank rank = {};
  Phase phase = Phase::kWaiting;
  std::vector<Card> other_cards = {};  // of the sender, at most kMaxOtherCards. Linux answers ARP on each of them.
  bool operator==(const Claim&) const = default;
};

struct Heard {
  // The sender uses the address, wants to send to it, or is a node with a claim.
  enum class Kind : uint8_t { kAnswer, kQuestion, kClaim };

  Kind kind = Kind::kAnswer;
  Card sender = {};
  Claim claim = {};
  bool operator==(const Heard&) const = default;
};

// Asks who has the address. IPv6 asks from `own`, since the answer to a duplicate check would go to all nodes and
// override their caches (RFC 4861 section 7.2.4).
std::string probe_frame(const Card& from, const kernel::IpAddress& own, const kernel::IpAddress& address);
// Makes the neighbours send to `from` (RFC 5227 section 2.3, RFC 4861 section 7.2.6).
std::string announcement_frame(const Card& from, const kernel::IpAddress& address);
std::string claim_frame(const Card& from, const kernel::IpAddress& address, const Claim& claim);

// Returns nothing for a frame that is malformed or not about the address.
std::optional<Heard> read_frame(std::string_view frame, const kernel::IpAddress& address);

struct Segment {
  std::string connection;  // the source address and both ports, as bytes
  bool is_syn = false;
};
// Returns nothing unless the frame has the header of a TCP segment to the address.
std::optional<Segment> read_segment(std::string_view frame, const kernel::IpAddress& address);

}  // namespace steppe::floating
