#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "agent/tls/mutual.h"
#include "init/base/secret.h"

// How a file goes from one node to the next, piece by piece, also while it still arrives.
//
// TLS 1.3 with certificates that prove nothing. Each end then shows an HMAC by the share's key over a secret of that
// connection (RFC 8446 7.5), the end that dialled first. The key thus also says which file is meant. After that,
// little-endian:
//
//   asked      offset (8 bytes), most (4)
//   answered   size (4) and so many bytes; size 0: not yet; kEndOfFile: the file is whole, and ends before the offset.
//              Where nothing more will come, the connection ends.
//
// In the share of a rollout, an offset with its top bit set asks for a delta to the image: bits 32 to 59 are the first
// seven digits of the delta's digest. That share never answers kEndOfFile.
//
// Nothing that arrives is trusted: whoever fetches checks the digest of the whole.
namespace steppe::images {

inline constexpr size_t kLargestNeighbourPiece = 512 << 10;
inline constexpr size_t kAskBytes = 12, kProofBytes = 32;
inline constexpr uint32_t kEndOfFile = UINT32_MAX;

struct Piece {
  // Says why there are no bytes.
  enum class Rest : uint8_t { kComing, kNone, kLost };
  std::string bytes = {};
  Rest rest = Rest::kComing;
};

enum class Side : char { kDialled = 'd', kListened = 'l' };
Result<std::string> share_proof(const tls::Link& link, const Secret& key, Side side);

// Returns the key of one file of a node. It tells nothing of the node's key, or of the key of another file.
Secret share_key(const Secret& node_key, std::string_view name);

uint64_t offset_in_delta(std::string_view digest, uint64_t offset);
// Returns the first digits of the delta that `offset` asks for, and makes it an offset in that delta. Empty: no delta.
std::string take_delta_prefix(uint64_t& offset);

io::Task<Result<std::string>> read_bytes(tls::Link& link, size_t size, io::Deadline deadline);

}  // namespace steppe::images
