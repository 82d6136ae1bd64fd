#include "agent/client/context/disk_sync.h"

#include <fcntl.h>
#include <unistd.h>

#include "init/sys/kernel/beneath.h"

namespace steppe::client {
namespace {

Result<> sync_file_system_of(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  STEPPE_TRY(const kernel::Fd opened, tree.open(".", O_RDONLY | O_DIRECTORY));
  return ::syncfs(opened.get()) == 0 ? Result<>() : Error::from_errno(errno, "sync " + directory);
}

}  // namespace

io::Task<Result<>> DiskSync::await_synced(std::stop_token stop) {
  const MonoTime asked = loop_.now();
  STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kGather, stop));
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  if (synced_until_ > asked) co_return Result<>();

  const MonoTime began = loop_.now();
  auto sync = [directory = directory_] { return sync_file_system_of(directory); };
  STEPPE_CO_TRY_VOID(co_await disk_.run(std::move(sync), {.stop = stop}));
  synced_until_ = began;
  co_return Result<>();
}

}  // namespace steppe::client
