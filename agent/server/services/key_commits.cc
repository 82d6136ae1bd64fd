#include "agent/server/services/key_commits.h"

#include "agent/server/core/item_batch.h"

namespace steppe::server {

endpoint::Outcome<ItemBatch> KeyCommits::decide(const Edit& edit) {
  if (!core_.leader) return endpoint::no_cluster_leader();

  KeyDraft draft(core_.store.snapshot(), *core_.keyring);
  STEPPE_TRY_VOID(edit(draft));
  STEPPE_TRY(ItemBatch batch, std::move(draft).finish());
  return batch;
}

io::Task<endpoint::Outcome<uint64_t>> KeyCommits::commit(Edit edit, io::Deadline deadline) {
  constexpr int kMostTries = 8;

  STEPPE_CO_TRY(io::Permits::Held turn, co_await turn_.take(deadline));
  turn.give_back();

  for (int tries = 0; tries < kMostTries; ++tries) {
    if (tries == 1) {
      STEPPE_CO_TRY(turn, co_await turn_.take(deadline));
    }
    STEPPE_CO_TRY(ItemBatch batch, decide(edit));
    if (batch.empty()) co_return uint64_t{0};

    const endpoint::Outcome<uint64_t> done = co_await batch.commit(core_);
    if (done.ok()) co_return *done;
    if (done.error().code() != Code::kExists) co_return done.error();
  }
  co_return endpoint::too_many("the keys keep changing, and nothing was written: try again");
}

}  // namespace steppe::server
