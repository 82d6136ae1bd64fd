#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "init/base/result.h"
#include "init/upgrade/sha256.h"

// A new version of an artifact is uploaded as its difference from an earlier one, the base:
//
//   1. The client commits the list of the new file's chunks as a Manifest of kListType, with the base in References.
//   2. The leader cuts the base alike. If it lacks chunks, its answer's Blob is Missing, and has them in References.
//   3. The client uploads those chunks in that order, and repeats the commit with the UploadID.
//   4. The leader puts the file together, verifies its digest, and stores it like any other.
//
// A cut depends on the 64 bytes before it (the gear hash of FastCDC), so an insertion changes only the chunks around it.
// If the two sides cut differently, more is sent, and the result is the same.
namespace steppe::chunks {

inline constexpr std::string_view kListType = "application/vnd.steppe.chunks.v1";
// Of both files. The leader reads all of the base within a request.
inline constexpr Bytes kMaxFileBytes = Bytes::gib(2);

struct Chunk {
  upgrade::Digest digest;
  uint64_t offset = 0, size = 0;

  std::string name() const;  // "sha256:DIGITS"
};

// Returns `size` bytes of a file.
using Read = std::function<Result<std::string>(uint64_t offset, size_t size)>;

// Cuts a file of `size` bytes. The chunks' length grows with `new_size`, that of the new version.
Result<std::vector<Chunk>> cut(const Read& read, uint64_t size, uint64_t new_size);

std::string list_bytes(std::span<const Chunk> chunks);
Result<std::vector<Chunk>> parse_list(std::string_view bytes);

// Where the bytes of a new file come from.
class Assembly {
 public:
  Assembly(std::span<const Chunk> wanted, std::span<const Chunk> base);

  // The chunks that the base lacks, each once, with their offsets in the upload.
  const std::vector<Chunk>& lacking() const { return lacking_; }
  // Returns up to `most` bytes of the new file. Requires an offset within it.
  Result<std::string> read(uint64_t offset, size_t most, const Read& base, const Read& upload) const;

 private:
  struct Range {
    uint64_t end = 0;  // in the new file
    uint64_t source_end = 0;
    bool is_of_base = false;
  };

  std::vector<Range> ranges_;
  std::vector<Chunk> lacking_;
};

}  // namespace steppe::chunks
