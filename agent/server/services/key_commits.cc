#include "agent/server/services/key_commits.h"

namespace steppe::server {

endpoint::Outcome<schema::LogItems> KeyCommits::decide(const Edit& edit) {
  if (!core_.leader) return endpoint::no_cluster_leader();

  KeyDraft draft(core_.store.snapshot(), *core_.keyring);
  STEPPE_TRY_VOID(edit(draft));
  STEPPE_TRY(schema::LogItems command, std::move(draft).finish());
  return command;
}

io::Task<endpoint::Outcome<uint64_t>> KeyCommits::commit(Edit edit, io::Deadline deadline) {
  constexpr int kMostTries = 8;

  STEPPE_CO_TRY(io::Permits::Held turn, co_await turn_.take(deadline));
  turn.give_back();

  for (int tries = 0; tries < kMostTries; ++tries) {
    if (tries == 1) {
      STEPPE_CO_TRY(turn, co_await turn_.take(deadline));
    }
    STEPPE_CO_TRY(const schema::LogItems command, decide(edit));
    if (command.writes().empty()) co_return uint64_t{0};

    const endpoint::Outcome<state::Outcome> done = co_await core_.commands.request(schema::LOG_ITEMS, command);
    if (done.ok()) co_return done->index;
    if (done.error().code() != Code::kExists) co_return done.error();
  }
  co_return endpoint::too_many("the keys keep changing, and nothing was written: try again");
}

}  // namespace steppe::server
