#include "agent/client/disk_migration.h"

#include <algorithm>

#include "agent/client/client.h"
#include "agent/client/disk_pieces.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr Bytes kDiskPiece = Bytes::mib(1);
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
    } else {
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

void DiskGiver::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kAllocationsDiskPiece>(
      client_.loop(), [this](const auto& request, const endpoint::Call&, auto& reply) { return give(request, reply); });
}

io::Task<endpoint::Outcome<>> DiskGiver::give(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply) {
  const std::string secret = client_.node().secret_id();
  if (secret.empty() || !client_.ready() || client_.left())
    co_return endpoint::Failure(503, Code::kUnavailable, "the client is starting or stopping");
  if (!equal_in_constant_time(request.token(), token_(secret, request.alloc_id())))
    co_return endpoint::permission_denied();
  AllocRunner* alloc = client_.find(request.alloc_id());
  if (alloc == nullptr) co_return endpoint::Failure(404, Code::kNotFound, "its node has no such alloc any more");
  alloc->note_disk_wanted();
  if (!alloc->finished()) {
    reply.set_in_use(true);
    co_return endpoint::Outcome<>();
  }
  std::vector<std::string> tasks;
  for (const auto& task : alloc->tasks()) tasks.push_back(task->name());
  auto read = [&, &allocs = client_.context().alloc_root]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath directory, allocs.sub(request.alloc_id()));
    return read_disk_piece(directory, kept_directories(tasks), {request.path(), request.offset()}, kDiskPiece, reply);
  };
  const Result<> done = co_await io::run_blocking(client_.loop(), std::move(read));
  // Asking again would not help.
  if (!done.ok()) co_return endpoint::Failure(500, Code::kInvalid, done.error().message());
  // What was removed meanwhile was read in part.
  alloc = client_.find(request.alloc_id());
  if (alloc == nullptr || alloc->destroyed())
    co_return endpoint::Failure(404, Code::kNotFound, "it was collected while it was read");
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client
