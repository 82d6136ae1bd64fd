#pragma once

#include <string>
#include <vector>

#include "init/archive/entries.h"
#include "init/sys/kernel/fd.h"

namespace steppe::registry {

struct LayerLimits {
  archive::Limits archive{Bytes::gib(128), 4'000'000};
  Bytes keep_free = Bytes::mib(64);  // of the disk, for the tasks that run
};

struct LayerDevice {
  std::string path;
  bool block = false;
  uint64_t number = 0;  // dev_t
};

struct Unpacked {
  std::string diff_id;
  std::vector<std::string> opaque;  // directories that hide what lower layers have there
  std::vector<std::string> notes;   // what was left out, for a task event
  std::vector<LayerDevice> devices;
};

// Unpacks a layer (tar; plain, gzip, zstd or xz by its first bytes) into the empty directory `root`, in overlayfs's form,
// with owners, modes, times, hard links, ACLs and file capabilities. Symbolic links may point anywhere: while unpacking
// they are followed as if `root` were /. What needs more capabilities is left to the caller: mark_opaque(), and
// make_device() for each device node, whose place a FIFO keeps. Blocks.
Result<Unpacked> unpack_layer(archive::ByteSource& from, const kernel::Fd& root, const LayerLimits& limits = {});
Result<> mark_opaque(const kernel::Fd& root, const std::string& directory);
Result<> make_device(const kernel::Fd& root, const LayerDevice& device);

// `from`, decompressed as its first bytes say. `from` outlives it.
Result<std::unique_ptr<archive::ByteSource>> decompress_by_content(archive::ByteSource& from);

}  // namespace steppe::registry
