#include "agent/server/core/item_batch.h"

#include "agent/server/core/core.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

io::Task<endpoint::Outcome<uint64_t>> propose_items(Core& core, schema::LogItems command, Proposer::Patience patience) {
  command.set_unix_ns(core.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.propose(schema::LOG_ITEMS, command, patience));
  co_return done.index;
}

io::Task<endpoint::Outcome<>> report_index(io::Task<endpoint::Outcome<uint64_t>> commit, schema::WriteMeta& meta) {
  STEPPE_CO_TRY(const uint64_t index, co_await std::move(commit));
  meta.set_index(index);
  co_return endpoint::Outcome<>();
}

}  // namespace

ItemBatch& ItemBatch::add(schema::ItemWrite write) {
  *command_.add_writes() = std::move(write);
  return *this;
}

ItemBatch& ItemBatch::erase(std::string_view kind, std::string_view id) { return add(state::item_erase(kind, id)); }

ItemBatch& ItemBatch::if_index(uint64_t index) {
  STEPPE_ASSERT(!empty());
  write(size() - 1).set_expected_index(index);
  return *this;
}

io::Task<endpoint::Outcome<uint64_t>> ItemBatch::commit(Core& core, Proposer::Patience patience) {
  return propose_items(core, std::exchange(command_, {}), patience);
}

io::Task<endpoint::Outcome<>> ItemBatch::commit(Core& core, schema::WriteMeta& meta) {
  return report_index(commit(core), meta);
}

}  // namespace steppe::server
