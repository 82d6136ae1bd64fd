#include "agent/lib/chunks/chunks.h"

#include <algorithm>
#include <array>
#include <bit>
#include <map>

#include "init/base/text.h"

namespace steppe::chunks {
namespace {

constexpr uint64_t kLeastUsualBytes = 32 << 10, kUsualChunks = 8192, kMaxChunks = 4 * kUsualChunks + 1;
constexpr size_t kReadBytes = 1 << 20, kHashWindow = 64;
constexpr size_t kSizeBytes = 4, kEntryBytes = sizeof(upgrade::Digest) + kSizeBytes;

// By SplitMix64.
constexpr std::array<uint64_t, 256> kGear = [] {
  std::array<uint64_t, 256> table{};
  uint64_t state = 0;
  for (uint64_t& value : table) {
    value = state += 0x9e3779b97f4a7c15;
    value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
    value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
    value ^= value >> 31;
  }
  return table;
}();

// A chunk has from a quarter of `usual` bytes, a power of two, to four times as many.
size_t first_chunk_size(std::string_view bytes, uint64_t usual) {
  const size_t least = usual / 4, most = std::min<size_t>(bytes.size(), usual * 4);
  const int shift = 64 - std::countr_zero(usual);

  uint64_t hash = 0;
  for (size_t i = least - kHashWindow; i < most; ++i) {
    hash = (hash << 1) + kGear[static_cast<unsigned char>(bytes[i])];
    if (hash >> shift == 0 && i >= least) return i + 1;
  }
  return most;
}

}  // namespace

std::string Chunk::name() const { return "sha256:" + hex(digest); }

Result<std::vector<Chunk>> cut(const Read& read, uint64_t size, uint64_t new_size) {
  const uint64_t usual = std::max(kLeastUsualBytes, std::bit_ceil((new_size + kUsualChunks - 1) / kUsualChunks));
  std::vector<Chunk> chunks;
  for (uint64_t offset = 0; offset < size;) {
    const uint64_t length = std::min(size - offset, kReadBytes + usual * 4);
    const bool is_last = offset + length == size;
    STEPPE_TRY(const std::string piece, read(offset, length));
    if (piece.size() != length) return {Code::kIo, "the file has become shorter"};

    for (std::string_view rest = piece; is_last ? !rest.empty() : rest.size() >= usual * 4;) {
      const std::string_view bytes = rest.substr(0, first_chunk_size(rest, usual));
      chunks.push_back({upgrade::sha256(as_bytes(bytes)), offset, bytes.size()});
      offset += bytes.size();
      rest.remove_prefix(bytes.size());
    }
  }
  return chunks;
}

// Each chunk is its digest and its size, little-endian.
std::string list_bytes(std::span<const Chunk> chunks) {
  std::string out;
  for (const Chunk& chunk : chunks) {
    for (const std::byte byte : chunk.digest) out += static_cast<char>(byte);
    for (size_t i = 0; i < kSizeBytes; ++i) out += static_cast<char>(chunk.size >> (8 * i));
  }
  return out;
}

Result<std::vector<Chunk>> parse_list(std::string_view bytes) {
  if (bytes.empty() || bytes.size() % kEntryBytes != 0 || bytes.size() / kEntryBytes > kMaxChunks)
    return {Code::kInvalid, "the list of chunks has a wrong length"};

  std::vector<Chunk> chunks;
  for (uint64_t offset = 0; !bytes.empty(); bytes.remove_prefix(kEntryBytes)) {
    Chunk chunk{.digest = {}, .offset = offset};
    std::ranges::copy(as_bytes(bytes.substr(0, chunk.digest.size())), chunk.digest.begin());
    for (size_t i = 0; i < kSizeBytes; ++i)
      chunk.size |= uint64_t{static_cast<unsigned char>(bytes[chunk.digest.size() + i])} << (8 * i);

    offset += chunk.size;
    if (chunk.size == 0 || offset > kMaxFileBytes.count)
      return {Code::kInvalid, "the list has an empty chunk, or its file is too large"};
    chunks.push_back(chunk);
  }
  return chunks;
}

Assembly::Assembly(std::span<const Chunk> wanted, std::span<const Chunk> base) {
  std::map<std::pair<upgrade::Digest, uint64_t>, Range> known;  // by digest and size
  for (const Chunk& chunk : base)
    known.insert({{chunk.digest, chunk.size}, {.source_end = chunk.offset + chunk.size, .is_of_base = true}});

  uint64_t uploaded = 0;
  for (const Chunk& chunk : wanted) {
    const auto [place, is_new] = known.insert({{chunk.digest, chunk.size}, {.source_end = uploaded + chunk.size}});
    if (is_new) {
      lacking_.push_back({chunk.digest, uploaded, chunk.size});
      uploaded += chunk.size;
    }

    ranges_.push_back(place->second);
    ranges_.back().end = chunk.offset + chunk.size;
  }
}

Result<std::string> Assembly::read(uint64_t offset, size_t most, const Read& base, const Read& upload) const {
  std::string out;
  for (auto range = std::ranges::upper_bound(ranges_, offset, {}, &Range::end);
       range != ranges_.end() && out.size() < most; ++range) {
    const uint64_t left = range->end - (offset + out.size()), size = std::min<uint64_t>(left, most - out.size());
    STEPPE_TRY(const std::string piece, (range->is_of_base ? base : upload)(range->source_end - left, size));
    if (piece.size() != size) return {Code::kInvalid, "the upload lacks chunks that the base does not have"};
    out += piece;
  }
  return out;
}

}  // namespace steppe::chunks
