#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "agent/volumes/seeds/seed.h"

// The owner's end: makes the next seed from a file or a folder of this computer. All calls block.
namespace steppe::seeds {

struct ScanOptions {
  std::string path;  // absolute, and without links
  std::string origin = {};  // one word
  std::set<std::string> nested = {};  // paths below it that have seeds of their own, or are not to be sent
  bool deletes = false;  // Otherwise what is missing here stays as it was sent.
  uint64_t pack_bytes = kPackSize.count;
  std::function<void(uint64_t bytes)> on_read = {};
};

struct LocalSeed {
  struct Piece {
    std::string path;
    uint64_t offset = 0, length = 0;
  };

  // Sockets, pipes, devices and `.git` are left out. Owners and modes differ between checkouts, so a change of them counts
  // only at the origin of `previous`, which is empty for a first seed.
  static Result<LocalSeed> scan(const ScanOptions& options, const Seed& previous);
  // Fails if its files have changed since the scan.
  Result<> write_pack(const std::string& digest, const kernel::Fd& into) const;

  std::string path;
  Seed seed = {};
  std::map<std::string, std::vector<Piece>> new_packs = {};  // by digest
  uint64_t new_bytes = 0;
  uint64_t changed = 0;  // entries that are new or differ
  std::vector<std::string> missing = {};  // that were sent, and are not here
};

}  // namespace steppe::seeds
