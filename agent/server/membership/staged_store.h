#pragma once

#include "agent/raft/state_machine.h"
#include "agent/state/persist.h"
#include "agent/state/store.h"
#include "agent/state/writer.h"
#include "init/io/wait.h"

namespace steppe::server {

// A million rows in steps that hold nobody up.
inline io::Task<void> free_replaced_state(state::Store& store, io::Loop& loop) {
  constexpr size_t kStep = 4096;
  while (store.reclaim(kStep)) co_await io::yield(loop);
}

// The next state of a store, from the pieces of a StateImage.
class StagedStore final : public raft::StagedState {
 public:
  StagedStore(state::Store& store, io::Loop& loop) : store_(store), loop_(loop), reader_(store.snapshot()) {}

  Result<> feed(std::string_view piece) override { return reader_.feed(as_bytes(piece)); }

  io::Task<Result<>> install() override {
    STEPPE_CO_TRY(std::unique_ptr<state::Writer> restored, reader_.finish());
    store_.install(std::move(restored));
    co_await free_replaced_state(store_, loop_);
    co_return Result<>();
  }

  static io::Task<Result<>> restore(state::Store& store, io::Loop& loop, raft::SnapshotSource& image) {
    StagedStore staged(store, loop);
    while (true) {
      STEPPE_CO_TRY(const std::string piece, co_await image.next());
      if (piece.empty()) co_return co_await staged.install();
      STEPPE_CO_TRY_VOID(staged.feed(piece));
      co_await io::yield(loop);
    }
  }

 private:
  state::Store& store_;
  io::Loop& loop_;
  state::PersistReader reader_;
};

}  // namespace steppe::server
