#include "agent/client/backups/restore_pace.h"

#include <algorithm>

#include "agent/client/volumes/host_tools.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client {

// A larger tree is walked less often, so that all walks together cost in proportion to the restore.
io::Task<Result<>> RestorePace::admit(uint64_t bytes, std::stop_token stop) {
  constexpr uint64_t kFewestBetweenWalks = 4 << 20, kBytesPerStep = 16 << 10;
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  admitted_ += bytes;
  if (admitted_ < std::max(kFewestBetweenWalks, steps_ * kBytesPerStep)) co_return Result<>();

  auto write_out = [directory = directory_]() -> Result<bulk::WrittenTree> {
    STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
    return bulk::write_out_tree(tree);
  };
  const Result<bulk::WrittenTree> tree = co_await on_volume_disk(loop_, std::move(write_out), std::move(stop));
  admitted_ = 0;
  if (tree.ok()) steps_ = tree->steps;
  else if (tree.error().code() != Code::kCancelled) written_ = tree.error();
  co_return Result<>();
}

}  // namespace steppe::client
