#pragma once

#include <deque>
#include <string>

#include "agent/volumes/archive/mirror.h"

// A file with the checksums of a tree that a pass of the mirror has filled. They come from the source's digests, so making
// them reads nothing. They cover names, types, links, sizes and content, but not owners, modes and times.
//
// The file is a series of parts: a length of eight decimal digits, and a MirrorBatch. Each range in that has one SHA-256,
// of its blocks' digests. The final part is marked as the last. The calls block.
namespace steppe::volumes {

// Takes each batch of a pass in turn. The first starts the file anew. Nothing is synced.
Result<> append_checksums(const std::string& path, schema::MirrorBatch described);

struct ChecksummedFile {
  std::string path;
  uint64_t content_size = 0;
  size_t fingerprint = 0;  // of its type, link, size and content; may collide
  bool hard_link = false;
};
using ChecksummedFiles = std::deque<ChecksummedFile>;  // in the order of a kernel::TreeWalk, without "."

// Lists the tree that the file of checksums at `path` describes, which is quicker than a walk of that tree.
Result<ChecksummedFiles> list_checksummed(const kernel::Beneath& directory, const std::string& path);

class ChecksumReader {
 public:
  explicit ChecksumReader(kernel::Fd file) : file_(std::move(file)) {}

  bool at_end() const { return at_end_; }
  // Stops before the final part.
  Result<> skip(uint64_t parts);
  Result<schema::MirrorBatch> read_next();
  // Reads about kMirrorWindow bytes of the tree from its disk. kCorrupt names what differs.
  Result<> check_next(const kernel::Beneath& tree);

 private:
  Result<uint64_t> next_length() const;

  kernel::Fd file_;
  uint64_t offset_ = 0;
  bool at_end_ = false;
};

}  // namespace steppe::volumes
