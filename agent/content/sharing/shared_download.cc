#include "agent/content/sharing/shared_download.h"

#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

// These are what a wrong start of the file gives, in a checksum or in an unpacker.
bool may_be_wrong_bytes(const Error& error) {
  return error.code() == Code::kInvalid || error.code() == Code::kCorrupt || error.code() == Code::kUnsupported;
}

}  // namespace

schema::SharedFile shared_file_of(const client::SharedDownloads::Wanted& wanted) {
  schema::SharedFile file;
  file.set_namespace_(wanted.space);
  file.set_repository(wanted.repository);
  file.set_digest(wanted.digest);
  file.set_size(wanted.size);
  return file;
}

io::Task<Result<client::DigestedFile>> SharedDownload::open_file() {
  co_return co_await bulk::run(loop_, [this] { return client::DigestedFile::open(partial_, loop_, wanted_.digest); });
}

// The origin's way makes room, or names the limit that the file is over.
io::Task<Result<>> SharedDownload::take(client::DigestedFile& file, images::Piece piece) {
  const uint64_t end = file.size() + piece.bytes.size();
  if (piece.rest == images::Piece::Rest::kComing && !piece.bytes.empty()) {
    Result<> added = Error(Code::kExhausted, "the file is too large");
    if (std::max(end, source_.size()) <= wanted_.max_size.count)
      added = co_await bulk::run(loop_, [&] { return file.append(as_bytes(piece.bytes)); });
    if (!added.ok()) {
      source_.give_up();
      co_return Result<>();
    }
    if (wanted_.on_progress) wanted_.on_progress({end, source_.size()});
  }

  const bool has_ended = piece.rest == images::Piece::Rest::kNone || (wanted_.size != 0 && end >= wanted_.size);
  if (!has_ended || file.is_whole()) co_return Result<>();

  source_.reject();
  co_return co_await bulk::run(loop_, [&] { return file.start_over(); });
}

SharedDownload::Progress SharedDownload::from_neighbours(io::Deadline deadline) {
  STEPPE_CO_TRY(client::DigestedFile file, co_await open_file());
  while (!file.is_whole() && loop_.now() < deadline.at) {
    std::optional<images::Piece> piece = co_await source_.next(file.size(), SIZE_MAX, deadline.stop);
    if (!piece) break;
    STEPPE_CO_TRY_VOID(co_await take(file, *std::move(piece)));
  }
  if (file.is_whole()) co_return true;

  STEPPE_CO_TRY_VOID(co_await bulk::run(loop_, [&] { return file.save(); }));
  co_return false;
}

io::Task<void> SharedDownload::watch_for_neighbour(std::stop_source origin, std::stop_token stop) {
  while (!source_.has_source()) {
    const Result<> slept = co_await io::sleep_for(loop_, images::NeighbourSource::kReportPeriod, stop);
    if (!slept.ok()) co_return;
    if (wanted_.size_at_origin) source_.set_size(wanted_.size_at_origin());
    co_await source_.report(partial_.arrived().count, stop);
  }
  origin.request_stop();
}

SharedDownload::Progress SharedDownload::from_origin(io::Deadline deadline) {
  const bool continues = partial_.arrived().count > 0;
  std::stop_source origin;
  const std::stop_callback forward(deadline.stop, [&origin] { origin.request_stop(); });

  io::Scope watcher(loop_);
  watcher.spawn(watch_for_neighbour(origin, watcher.token()));
  const Result<> done = co_await from_origin_({deadline.at, origin.get_token()});
  watcher.request_stop();
  co_await watcher.join();

  if (done.ok()) co_return true;
  if (origin.stop_requested()) co_return false;
  if (!continues || !may_be_wrong_bytes(done.error())) co_return done.error();

  // The next attempt begins at the start, so a fault of the origin itself ends the download then.
  source_.reject();
  STEPPE_CO_TRY_VOID(co_await bulk::run(loop_, [this] { return client::DigestedFile::clear(partial_, loop_); }));
  co_return false;
}

io::Task<Result<>> SharedDownload::run(io::Deadline deadline) {
  while (!deadline.stop.stop_requested() && loop_.now() < deadline.at) {
    co_await source_.report(partial_.arrived().count, deadline.stop);

    Result<bool> is_whole;
    if (source_.has_source()) is_whole = co_await from_neighbours(deadline);
    else is_whole = co_await from_origin(deadline);
    if (!is_whole.ok()) co_return is_whole.error();
    if (*is_whole) co_return Result<>();
  }

  if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "the download was stopped");
  co_return Error(Code::kTimeout, "the download has run out of time");
}

}  // namespace steppe::content
