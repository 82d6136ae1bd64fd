// NodeContent's way to a large file, which crosses the link to a site once: one node asks the servers or the registry,
// and its neighbours get the file from it while it arrives.
#include "agent/content/node/node_content.h"
#include "agent/fetch/digested_file.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

constexpr Duration kPatienceForFirstPiece = std::chrono::minutes(1);

}  // namespace

client::SharedDownloads::Wanted NodeContent::shared_form(const Wanted& wanted) {
  return {.space = wanted.space,
          .digest = wanted.digest,
          .size = wanted.size,
          .on_progress = wanted.on_progress,
          .repository = wanted.repository};
}

io::Task<Result<NodeContent::Partial>> NodeContent::claim_partial(const Wanted& wanted) {
  const NodeFiles& files = files_of(wanted.space);
  co_return co_await io::run_blocking(loop_, [&] { return files.claim_partial(wanted.digest); });
}

io::Task<Result<>> NodeContent::continue_from_servers(const Wanted& wanted, const Partial& partial,
                                                      io::Deadline deadline) {
  const auto open = [&] { return client::DigestedFile::open(partial, loop_, wanted.digest); };
  STEPPE_CO_TRY(client::DigestedFile file, co_await bulk::run(loop_, open));
  if (file.size() < wanted.size) {
    schema::ContentReadRequest request = read_request(wanted);
    request.set_offset(file.size());
    STEPPE_CO_TRY(schema::ContentReadReply first, co_await read(request, kPatienceForFirstPiece, deadline));

    const auto write = [&file](uint64_t, uint64_t size, ByteView piece) -> endpoint::Outcome<uint64_t> {
      if (file.size() + piece.size() > size) return Error(Code::kCorrupt, "the server's file is too long");
      STEPPE_TRY_VOID(file.append(piece));
      return file.size();
    };
    const Result<> done = co_await transfer(wanted, std::move(request), std::move(first), write, deadline);
    if (!done.ok()) (void)co_await bulk::run(loop_, [&] { return file.save(); });
    STEPPE_CO_TRY_VOID(done);
  }

  if (file.is_whole()) co_return Result<>();
  co_return Error(Code::kCorrupt, "the bytes that arrived do not have the digest " + wanted.digest);
}

io::Task<Result<>> NodeContent::download_shared(const Wanted& wanted, const Partial& partial,
                                                const Download& from_origin, io::Deadline deadline) {
  return shared_.download(shared_form(wanted), partial, std::bind_front(from_origin, std::cref(partial)),
                          std::move(deadline));
}

// The open descriptor outlasts the file's names.
io::Task<Result<NodeContent::File>> NodeContent::finish_partial(const Wanted& wanted, const Partial& partial,
                                                                Result<> outcome) {
  Result<kernel::Fd> whole = outcome.ok() ? partial.open_for_reading() : outcome.error();
  const uint64_t size = partial.arrived().count;

  if (whole.ok() && keeps(wanted)) {
    NodeFiles& files = files_of(wanted.space);
    const Result<std::string> path = co_await bulk::run(loop_, [&] { return files.adopt(partial, wanted.digest); });
    if (path.ok()) co_await shared_.offer(shared_form(wanted), *path);
    else whole = path.error();
  } else if (whole.ok()) {
    co_await shared_.keep(shared_form(wanted), partial);
  }

  co_await partial.finish(loop_, std::move(outcome));
  if (!whole.ok()) co_return whole.error();
  co_return File{*std::move(whole), size};
}

io::Task<Result<NodeContent::File>> NodeContent::fetch_large(const Wanted& wanted, io::Deadline deadline) {
  STEPPE_CO_TRY(const Partial partial, co_await claim_partial(wanted));
  const Download from_servers = std::bind_front(&NodeContent::continue_from_servers, this, std::cref(wanted));
  const Result<> downloaded = co_await download_shared(wanted, partial, from_servers, std::move(deadline));
  co_return co_await finish_partial(wanted, partial, downloaded);
}

}  // namespace steppe::content
