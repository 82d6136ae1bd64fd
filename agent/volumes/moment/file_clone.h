#pragma once

#include <functional>
#include <string>

#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/beneath.h"

// Makes one file's content equal to another's. The calls block.
namespace steppe::volumes {

struct CloneLimits {
  uint64_t keep_free = 0;  // on the target's disk, or the clone fails with kExhausted
  std::function<Result<>()> may_go_on = [] { return Result<>(); };  // is asked between small steps
  std::function<decltype(bulk::write_out)> pace = bulk::write_out;  // follows each write; empty while tasks are paused
};

// What a node keeps free on a disk, and evicts tasks for.
Result<uint64_t> node_reserve(const kernel::Beneath& tree);
Result<> check_clone_room(const kernel::Beneath& target, const CloneLimits& limits);

// Lets the empty file `target` share the blocks of `source`. False: the file systems cannot do that, or not now.
Result<bool> reflink_file(const kernel::Fd& source, const kernel::Fd& target, const std::string& name);

// Reads both files and writes the blocks that differ. Holes are neither read nor filled. Returns whether anything
// differed.
Result<bool> copy_changed_blocks(const kernel::Fd& source, const kernel::Fd& target, const std::string& name,
                                 const CloneLimits& limits);

}  // namespace steppe::volumes
