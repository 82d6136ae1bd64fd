#pragma once

#include <string>

#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::volumes {

// An archive on its way into a volume: the file DIRECTORY/VOLUME/ID, whose size says how much has arrived. Each volume
// has one at a time. All calls block.
struct Upload {
  std::string directory, volume;
  std::string id = {};  // 64 hex digits
  uint64_t size = 0;

  // Returns how much is there. Data for another offset is ignored, so a call may be repeated.
  Result<uint64_t> append(uint64_t offset, std::string_view data) const;
  // kCorrupt unless the id is the file's SHA-256.
  Result<> verify() const;
  // stage_replacement() with the archive, which may be compressed. Where the disk has no room for both, the upload is
  // given up piece by piece.
  Result<> stage_in(const kernel::Beneath& target) const;
  Result<> discard() const;
};

// Returns whether any upload is left.
Result<bool> discard_uploads_before(const std::string& directory, WallTime time);

}  // namespace steppe::volumes
