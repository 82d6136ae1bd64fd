#include "agent/content/store/parts.h"

#include <algorithm>

#include "agent/state/tables/tables.h"

namespace steppe::content {

io::Task<endpoint::Outcome<uint64_t>> StoreParts::commit(Writes writes) {
  constexpr int kWritesInAnEntry = 512;
  uint64_t index = core.store.snapshot().index();
  server::ItemBatch batch;
  for (size_t at = 0; at < writes.size(); ++at) {
    batch.add(std::move(writes[at]));
    if (batch.size() < kWritesInAnEntry && at + 1 < writes.size()) continue;
    STEPPE_CO_TRY(index, co_await batch.commit(core));
  }
  co_return index;
}

Writes StoreParts::collection_row_writes() const {
  const state::Snapshot snapshot = core.store.snapshot();
  if (current_collection(snapshot)) return {};

  schema::ContentCollection row;
  if (snapshot.restored_index() != 0 || snapshot.item_index(tables::kContentBlobs) != 0)
    row.set_paused_until((core.loop.wall() + kKeptAfterRestore).unix_ns);
  return {tables::kContentCollection.put(kCollectionRow, row)};
}

schema::ContentBlob merged_row(std::optional<schema::ContentBlob> stored, const schema::ContentBlob& added) {
  if (!stored) return added;

  schema::ContentBlob row = added.media_type().empty() ? *stored : added;
  *row.mutable_repositories() = stored->repositories();
  for (const std::string& repository : added.repositories()) {
    if (!std::ranges::contains(row.repositories(), repository)) row.add_repositories(repository);
  }
  row.set_artifact(added.artifact().empty() ? stored->artifact() : added.artifact());
  if (!added.artifact().empty() && row.media_type().empty()) *row.mutable_references() = added.references();
  row.set_pushed(stored->pushed() || added.pushed());
  row.set_stored_at(added.stored_at());
  row.clear_missing();
  return row;
}

}  // namespace steppe::content
