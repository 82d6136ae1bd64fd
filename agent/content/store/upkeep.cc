#include "agent/content/store/upkeep.h"

#include <algorithm>

#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"

namespace steppe::content {
namespace {

// A collection reads every job of the namespaces that have content.
constexpr Duration kCollectionPeriod = std::chrono::hours(1);
constexpr Duration kLookWhileMissing = std::chrono::seconds(15), kLookWhileCopying = std::chrono::seconds(5);

}  // namespace

Writes Upkeep::complete_servers_writes(const std::vector<schema::ContentBlob>& blobs, const Copies::Census& census,
                                       server::DutyPass& pass) const {
  if (!current_collection(core_.store.snapshot())) return {};
  const auto stored = tables::kContentCollection.find_or_new(core_.store.snapshot(), kCollectionRow);
  schema::ContentCollection row = stored.row;
  row.clear_complete_servers();

  for (const server::ServerInfo& server : core_.servers) {
    const auto held = census.by_server.find(server.name);
    const auto lacks = [&](const schema::ContentBlob& blob) {
      return blob.pushed() && census.held.contains(blob.digest()) && !held->second.contains(blob.digest());
    };
    if (held != census.by_server.end() && std::ranges::none_of(blobs, lacks)) row.add_complete_servers(server.id);
    else pass.again_in(kLookWhileCopying);
  }

  if (row.SerializeAsString() == stored.row.SerializeAsString()) return {};
  return {tables::kContentCollection.put(kCollectionRow, row, stored.index)};
}

io::Task<endpoint::Outcome<>> Upkeep::check_files(server::DutyPass& pass) {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::vector<schema::ContentBlob> blobs =
      co_await io::run_blocking(core_.loop, [&] { return tables::kContentBlobs.list(snapshot); });
  std::vector<std::string> digests;
  std::ranges::transform(blobs, std::back_inserter(digests), &schema::ContentBlob::digest);
  const Copies::Census census = co_await parts_.copies.take_census(std::move(digests), pass.stop);

  Writes writes = complete_servers_writes(blobs, census, pass);
  for (schema::ContentBlob& blob : blobs) {
    const bool is_held = census.held.contains(blob.digest());
    if (!is_held) pass.again_in(kLookWhileMissing);
    if (is_held ? !blob.missing() : blob.missing() || !census.all_answered) continue;

    // A node pulls a kept file again from its registry.
    const std::string key = blob_key(blob.namespace_(), blob.digest());
    const uint64_t read_at = tables::kContentBlobs.row_index(snapshot, key);
    blob.set_missing(!is_held);
    writes.push_back(blob.pushed() ? tables::kContentBlobs.put(key, blob, read_at)
                                   : tables::kContentBlobs.erase(key, read_at));
  }
  STEPPE_CO_TRY_VOID(co_await parts_.commit(std::move(writes)));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Upkeep::collect(bool all) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await parts_.row_changes.take());
  const WallTime now = core_.loop.wall();
  if (all && may_collect(core_.store.snapshot(), now)) {
    const auto plan = [now, snapshot = core_.store.snapshot()] {
      return unneeded_rows(snapshot, WallTime{now.unix_ns - kUnusedKept.count()});
    };
    Writes unneeded = co_await io::run_blocking(core_.loop, plan);
    STEPPE_CO_TRY_VOID(co_await parts_.commit(std::move(unneeded)));
  }

  const auto plan = [snapshot = core_.store.snapshot()] {
    return excess_pulls(snapshot, cluster_settings::kKeptPulls.value(snapshot) << 20, Needed::kMayGo);
  };
  Writes excess = co_await io::run_blocking(core_.loop, plan);
  STEPPE_CO_TRY_VOID(co_await parts_.commit(std::move(excess)));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Upkeep::pass(server::DutyPass& pass) {
  co_await pins_.look_at_all_devices();

  // A cluster that has never had content writes nothing.
  const bool has_had_rows = core_.store.snapshot().item_index(tables::kContentBlobs) != 0;
  if (!has_had_rows) {
    const auto list = [this] { return parts_.files.store().list(); };
    const Result<std::vector<images::Store::File>> files = co_await io::run_blocking(core_.loop, list);
    if (!files.ok() || files->empty()) co_return endpoint::Outcome<>();
  }

  STEPPE_CO_TRY_VOID(co_await parts_.commit(parts_.collection_row_writes()));
  STEPPE_CO_TRY_VOID(co_await check_files(pass));

  const bool is_due = pass.is_first || core_.loop.now() >= collect_at_;
  STEPPE_CO_TRY_VOID(co_await collect(is_due));
  if (is_due) collect_at_ = core_.loop.now() + kCollectionPeriod;
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::content
