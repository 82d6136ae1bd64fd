#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::schema {
class DiskPieceReply;
}

// An ephemeral disk as pieces that can be asked for one by one, and asked for again. Directories, regular files and symbolic
// links travel, with owner, permissions and the files' times. Hard links become copies, set-id bits are dropped. No link is
// ever followed, at either end. All calls block.
namespace steppe::client {

// Behind this much of the entry at `path`; an empty path is the beginning.
struct DiskPlace {
  std::string path;
  uint64_t offset = 0;
};

// What a disk keeps of an alloc's directory: "alloc/data" and each task's "local".
std::vector<std::string> kept_directories(const std::vector<std::string>& tasks);

// Fills `piece` with about `most` of what follows `after` in the `kept` directories of `alloc`, which nobody changes any more.
Result<> read_disk_piece(const kernel::Beneath& alloc, std::vector<std::string> kept, const DiskPlace& after,
                         Bytes most, schema::DiskPieceReply& piece);

// Puts the pieces together in a directory.
class DiskCopy {
 public:
  // What lies outside of `kept` is left out: the job may have other tasks by now.
  DiskCopy(kernel::Beneath into, std::vector<std::string> kept, Bytes limit)
      : into_(std::move(into)), kept_(std::move(kept)), limit_(limit) {}

  // kExhausted: more than the limit. kCorrupt: the piece does not follow the one before.
  Result<> add(const schema::DiskPieceReply& piece);
  const DiskPlace& place() const { return place_; }
  Bytes written() const { return written_; }

 private:
  kernel::Beneath into_;
  std::vector<std::string> kept_;
  Bytes limit_, written_;
  DiskPlace place_;
};

}  // namespace steppe::client
