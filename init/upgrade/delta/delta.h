#pragma once

#include <string>

#include "init/base/bytes.h"
#include "init/base/result.h"

// A delta is one zstd frame (RFC 8878) whose dictionary is the whole base file, as `zstd --patch-from` writes it.
//
// The files are mapped, so the kernel can page them out: applying a delta allocates less than 1 MiB, and making one
// about 3% of the larger file. Both calls block, and leave no output after an error.
namespace steppe::delta {

struct Paths {
  std::string base, target, delta;
};

// Writes `delta`. The same files and the same release of zstd give the same bytes. kExhausted: it would exceed `most`.
Result<> make(const Paths& paths, Bytes most);

// Writes `target`, which must come to `size` bytes. kCorrupt: the delta is damaged, or is for another base. The frame's
// checksum only detects accidents, so the caller still has to verify the result.
Result<> apply(const Paths& paths, Bytes size);

}  // namespace steppe::delta
