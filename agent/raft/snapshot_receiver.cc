#include "agent/raft/snapshot_receiver.h"

#include "agent/raft/node_transfer.h"

namespace steppe::raft {

io::Task<Result<>> SnapshotReceiver::append(std::string_view bytes) {
  parser_.add(bytes);
  while (true) {
    STEPPE_CO_TRY(const std::string_view piece, parser_.next());
    if (piece.empty()) break;
    if (staged_ && !staged_->feed(piece).ok()) staged_.reset();
  }

  gathered_.append(bytes);
  if (gathered_.size() >= kSyncedAtOnce) co_return co_await start_write();
  co_return written_;
}

io::Task<Result<SnapshotPoint>> SnapshotReceiver::finish() {
  STEPPE_CO_TRY(SnapshotPoint point, parser_.finish());
  STEPPE_CO_TRY_VOID(co_await start_write());
  co_await settle();
  if (!written_.ok()) co_return written_.error();
  co_return point;
}

io::Task<Result<>> SnapshotReceiver::start_write() {
  co_await settle();
  if (!written_.ok() || gathered_.empty()) co_return written_;

  writing_.swap(gathered_);
  gathered_.clear();
  writes_.spawn(write());
  co_return Result<>();
}

io::Task<void> SnapshotReceiver::write() {
  written_ = co_await file_->write_and_sync(end_, as_bytes(writing_), io::Meanwhile::kOthers);
  end_ += writing_.size();
}

}  // namespace steppe::raft
