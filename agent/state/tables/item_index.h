#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/tables/tables.h"
#include "init/base/assert.h"

// Secondary indexes of item tables. Each server derives them in memory when a row is written or loaded. They are in no
// log entry, snapshot or digest, so a new index needs no cluster version.
namespace steppe::state {

// Returns the hashes under which Root::items_by_key files a row, each once.
std::vector<uint64_t> index_hashes(std::string_view kind, const ItemView& item);
// Returns the rows of `kind` that are filed under the hash of this key, by id. Other keys may have the same hash.
std::vector<ItemView> indexed_items(const Snapshot& snapshot, std::string_view kind, std::string_view index,
                                    std::string_view key);

template <class Row>
struct ItemIndex {
  const ItemTable<Row>& table;
  std::string_view name;
  std::vector<std::string> (*keys)(const Row& row);

  // Decodes nothing. False means that no row has this key.
  bool may_have(const Snapshot& snapshot, std::string_view key) const {
    return !indexed_items(snapshot, table, name, key).empty();
  }

  // Returns the rows that have this key, in the order of their ids.
  std::vector<Row> list(const Snapshot& snapshot, std::string_view key) const {
    std::vector<Row> rows;
    for (const ItemView& item : indexed_items(snapshot, table, name, key)) {
      std::optional<Row> row = table.decode(item);
      STEPPE_ASSERT(row.has_value());  // A damaged row has no keys.
      if (std::ranges::contains(keys(*row), key)) rows.push_back(*std::move(row));
    }
    return rows;
  }
};

}  // namespace steppe::state

namespace steppe::tables {

extern const state::ItemIndex<schema::HostVolume> kHostVolumesByNode;
extern const state::ItemIndex<schema::HostVolume> kHostVolumesByName;  // of all namespaces
extern const state::ItemIndex<schema::StickyClaim> kStickyClaimsByVolume;
extern const state::ItemIndex<schema::CSIVolume> kCsiVolumesByClaimingNode;
extern const state::ItemIndex<schema::CSIVolume> kCsiVolumesByClaimingAlloc;
extern const state::ItemIndex<schema::CSIPluginInstance> kCsiPluginsByAlloc;
extern const state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByJob;  // job_key()
extern const state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByFailover;  // of an unfinished restore
extern const state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByVolume;  // job_key() of the volume's name
extern const state::ItemIndex<schema::Home> kHomesByUser;  // job_key()
extern const state::ItemIndex<schema::Standby> kStandbysByFailoverNode;  // of a running failover
extern const state::ItemIndex<schema::MachineReport> kMachinesByCard;  // "02:00:5e:10:00:01"

}  // namespace steppe::tables
