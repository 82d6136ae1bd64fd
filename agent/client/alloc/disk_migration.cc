#include "agent/client/alloc/disk_migration.h"

#include <algorithm>

#include "agent/client/alloc/disk_pieces.h"
#include "agent/client/context/alloc_dir.h"
#include "agent/client/link/server_link.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr Duration kDiskPieceLimit = std::chrono::seconds(60);
constexpr Duration kDiskAskAgain = std::chrono::milliseconds(250);
// No task has this name, so a copy that was cut off is never taken for a whole one.
constexpr const char* kIncomingDisk = "/.incoming";

Result<DiskCopy> begin_disk_copy(const kernel::Beneath& allocs, const DiskFetch& what) {
  STEPPE_TRY_VOID(AllocDir::remove(allocs, what.previous));
  STEPPE_TRY_VOID(allocs.make_directories(what.previous + kIncomingDisk, 0700));
  STEPPE_TRY(kernel::Beneath into, allocs.sub(what.previous + kIncomingDisk));
  STEPPE_TRY(const kernel::Fd root, allocs.open_directory("."));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(root));
  return DiskCopy(std::move(into), kept_directories(what.tasks), std::max(what.size, Bytes{disk.available / 2}));
}

Result<> end_disk_copy(const kernel::Beneath& allocs, const std::string& previous) {
  STEPPE_TRY(const kernel::Beneath incoming, allocs.sub(previous + kIncomingDisk));
  STEPPE_TRY(const auto entries, incoming.list(""));
  for (const kernel::DirectoryEntry& entry : entries)
    STEPPE_TRY_VOID(incoming.move(entry.name, allocs, previous + "/" + entry.name));
  return {};
}

io::Task<Result<Bytes>> copy_disk(ClientContext& context, const DiskFetch& what, std::stop_token stop) {
  auto begin = [&context, &what] { return begin_disk_copy(context.alloc_root, what); };
  STEPPE_CO_TRY(DiskCopy copy, co_await io::run_blocking(context.loop, std::move(begin)));
  schema::DiskPieceRequest request;
  request.set_alloc_id(what.previous);
  request.set_token(what.token);
  MonoTime answered = context.loop.now();
  bool failing = false;
  for (bool last = false; !last;) {
    request.set_path(copy.place().path);
    request.set_offset(copy.place().offset);
    schema::DiskPieceReply piece;
    const Result<> got =
        co_await context.servers->disk_piece(request, piece, io::Deadline::in(context.loop, kDiskPieceLimit, stop));
    if (!got.ok()) {
      const Code code = got.error().code();
      const bool for_good = code == Code::kNotFound || code == Code::kDenied || code == Code::kUnsupported ||
                            code == Code::kInvalid || stop.stop_requested();
      if (for_good || context.loop.now() - answered >= context.disk_patience) co_return got.error();
      if (!std::exchange(failing, true))
        context.logger.warn("the previous disk is not copied yet",
                            {{"previous", what.previous}, {"error", got.error()}});
    } else {
      failing = false;
      answered = context.loop.now();
    }
    if (!got.ok() || piece.in_use()) {
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop, kDiskAskAgain, stop));
      continue;
    }
    auto add = [&copy, &piece] { return copy.add(piece); };
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(context.loop, std::move(add)));
    last = piece.last();
  }
  // The copy gets its name only when it is on the disk.
  auto sync = [&context] { return sync_file_system_of(context.alloc_root_path); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(context.loop, std::move(sync)));

  auto end = [&context, &what] { return end_disk_copy(context.alloc_root, what.previous); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(context.loop, std::move(end)));
  co_return copy.written();
}

}  // namespace

io::Task<Result<Bytes>> fetch_disk(ClientContext& context, DiskFetch what, std::stop_token stop) {
  const Result<Bytes> copied = co_await copy_disk(context, what, std::move(stop));
  if (!copied.ok()) {
    auto remove = [&context, &what] { return AllocDir::remove(context.alloc_root, what.previous); };
    (void)co_await io::run_blocking(context.loop, std::move(remove));
  }
  co_return copied;
}

}  // namespace steppe::client
