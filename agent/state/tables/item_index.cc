#include "agent/state/tables/item_index.h"

#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/schema/volumes.pb.h"
#include "agent/state/root.h"

namespace steppe::tables {
namespace {

std::vector<std::string> claiming_nodes(const schema::CSIVolume& volume) {
  std::vector<std::string> ids;
  for (const schema::CSIClaim& claim : volume.claims()) ids.push_back(claim.node_id());
  return ids;
}

std::vector<std::string> claiming_allocs(const schema::CSIVolume& volume) {
  std::vector<std::string> ids;
  for (const schema::CSIClaim& claim : volume.claims()) ids.push_back(claim.alloc_id());
  return ids;
}

std::vector<std::string> reported_cards(const schema::MachineReport& report) {
  std::vector<std::string> macs(report.installed_macs().begin(), report.installed_macs().end());
  macs.insert(macs.end(), report.boot_macs().begin(), report.boot_macs().end());
  return macs;
}

std::vector<std::string> job_of_repository(const schema::BackupRepository& row) {
  return {state::job_key(row.namespace_(), row.job_id())};
}

std::vector<std::string> volumes_of_repository(const schema::BackupRepository& row) {
  std::vector<std::string> keys;
  for (const std::string& name : row.held_volumes()) keys.push_back(state::job_key(row.namespace_(), name));
  return keys;
}

std::vector<std::string> users_of_home(const schema::Home& home) {
  std::vector<std::string> keys;
  for (const schema::HomeUser& user : home.users()) keys.push_back(state::job_key(home.namespace_(), user.job_id()));
  return keys;
}

std::vector<std::string> node_of_running_failover(const schema::Standby& row) {
  if (row.failover().status() != "running") return {};
  return {row.failover().node_id()};
}

std::vector<std::string> awaited_failover(const schema::BackupRepository& row) {
  if (row.restore().ended_at() != 0 || row.restore().failover_id().empty()) return {};
  return {row.restore().failover_id()};
}

}  // namespace

constexpr state::ItemIndex<schema::HostVolume> kHostVolumesByNode{
    kHostVolumes, "node", [](const schema::HostVolume& volume) { return std::vector{volume.node_id()}; }};
constexpr state::ItemIndex<schema::HostVolume> kHostVolumesByName{
    kHostVolumes, "name", [](const schema::HostVolume& volume) { return std::vector{volume.name()}; }};
constexpr state::ItemIndex<schema::StickyClaim> kStickyClaimsByVolume{
    kStickyClaims, "volume", [](const schema::StickyClaim& claim) { return std::vector{claim.volume_id()}; }};
constexpr state::ItemIndex<schema::CSIVolume> kCsiVolumesByClaimingNode{kCsiVolumes, "node", claiming_nodes};
constexpr state::ItemIndex<schema::CSIVolume> kCsiVolumesByClaimingAlloc{kCsiVolumes, "alloc", claiming_allocs};
constexpr state::ItemIndex<schema::CSIPluginInstance> kCsiPluginsByAlloc{
    kCsiPlugins, "alloc", [](const schema::CSIPluginInstance& plugin) { return std::vector{plugin.alloc_id()}; }};
constexpr state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByJob{kBackupRepositories, "job",
                                                                              job_of_repository};
constexpr state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByFailover{kBackupRepositories, "failover",
                                                                                   awaited_failover};
constexpr state::ItemIndex<schema::BackupRepository> kBackupRepositoriesByVolume{kBackupRepositories, "volume",
                                                                                 volumes_of_repository};
constexpr state::ItemIndex<schema::Home> kHomesByUser{kHomes, "user", users_of_home};
constexpr state::ItemIndex<schema::Standby> kStandbysByFailoverNode{kStandbys, "failover", node_of_running_failover};
constexpr state::ItemIndex<schema::MachineReport> kMachinesByCard{kMachines, "card", reported_cards};

}  // namespace steppe::tables

namespace steppe::state {
namespace {

uint64_t hash_of_key(std::string_view kind, std::string_view index, std::string_view key) {
  return Digest(0).add(kind).add(index).add(key).value();
}

template <class Row>
std::vector<uint64_t> hashes_in(const ItemView& item, std::initializer_list<ItemIndex<Row>> indexes) {
  const std::optional<Row> row = ItemTable<Row>::decode(item);
  if (!row) return {};

  std::vector<uint64_t> hashes;
  for (const ItemIndex<Row>& index : indexes) {
    for (const std::string& key : index.keys(*row)) hashes.push_back(hash_of_key(index.table, index.name, key));
  }

  std::ranges::sort(hashes);
  hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
  return hashes;
}

}  // namespace

std::vector<uint64_t> index_hashes(std::string_view kind, const ItemView& item) {
  using namespace tables;
  if (item.id().empty()) return {};  // the row that holds the table's own index

  if (kind == kHostVolumes) return hashes_in(item, {kHostVolumesByNode, kHostVolumesByName});
  if (kind == kStickyClaims) return hashes_in(item, {kStickyClaimsByVolume});
  if (kind == kCsiVolumes) return hashes_in(item, {kCsiVolumesByClaimingNode, kCsiVolumesByClaimingAlloc});
  if (kind == kCsiPlugins) return hashes_in(item, {kCsiPluginsByAlloc});
  if (kind == kBackupRepositories)
    return hashes_in(item, {kBackupRepositoriesByJob, kBackupRepositoriesByFailover, kBackupRepositoriesByVolume});
  if (kind == kStandbys) return hashes_in(item, {kStandbysByFailoverNode});
  if (kind == kHomes) return hashes_in(item, {kHomesByUser});
  if (kind == kMachines) return hashes_in(item, {kMachinesByCard});
  return {};
}

std::vector<ItemView> indexed_items(const Snapshot& snapshot, std::string_view kind, std::string_view index,
                                    std::string_view key) {
  const Root& root = snapshot.root();
  std::vector<ItemView> items;
  const auto is_of_kind = [&](const ItemRow& row) { return kind_of_item(row.key) == kind; };
  each_of_owner(root.items_by_key, root.items, hash_of_key(kind, index, key), is_of_kind,
                [&](const ItemRow& row, uint32_t) { items.emplace_back(row); });

  // Ordinals differ between servers.
  std::ranges::sort(items, {}, &ItemView::id);
  return items;
}

}  // namespace steppe::state
