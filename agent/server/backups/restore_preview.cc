#include "agent/server/backups/restore_preview.h"

#include <format>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/restore_plan.h"
#include "agent/volumes/sets/data_loss.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

std::vector<std::string> losses_of_restore(const state::Snapshot& snapshot, const schema::BackupRepository& row,
                                           const volumes::DataSet& set) {
  const schema::BackupRestore& restore = row.restore();
  std::vector<std::string> losses;
  if (!restore.beside().empty()) return losses;

  for (const schema::Home& home : set.homes) {
    const bool is_restored = restore.name() != row.instance() || home.name() == row.instance();
    if (!is_restored || !restore.overwrite() || !has_live_data(snapshot, home)) continue;
    losses.push_back(std::format("The backup takes the place of the data that {} has on node {}.", home.name(),
                                 home.copies(0).node_name()));
  }

  if (set.standby.has_moment() && set.standby.copied_at() > restore.backup().time() && !restore.backup().dump()) {
    losses.push_back(
        std::format("The standby copy on node {} is newer than the backup, and is given up.", set.standby.node_name()));
  }
  for (const std::string& data : restore.foreign_data())
    losses.push_back(std::format("Any other files in the {} on node {} are deleted.", data, restore.node_name()));
  for (const std::string& data : restore.left_out())
    losses.push_back(std::format("The backup lacks {}, which is not restored.", data));
  if (restore.sources_size() > 1)
    losses.emplace_back("No one backup has all volumes, so they are of different moments.");
  return losses;
}

// The servers know how long a home was silent only for its latest backup.
std::string writes_lost_by_restore(const state::Snapshot& snapshot, const schema::BackupRepository& row,
                                   const volumes::DataSet& set, WallTime now) {
  const int64_t time = row.restore().backup().time();
  const auto is_latest = [&](const schema::BackupRepository& stored) { return stored.latest().time() == time; };
  std::optional<Duration> loss = volumes::data_loss(snapshot, set, now).by_restore;
  if (!loss || std::ranges::none_of(set.repositories, is_latest)) loss = std::max(Duration(), now - WallTime{time});
  return volumes::describe_loss(loss);
}

}  // namespace

void preview_restores(const state::Snapshot& snapshot, const std::vector<schema::BackupRepository>& rows, WallTime now,
                      schema::BackupStatusReply& reply) {
  std::string lasting;
  for (const schema::BackupRepository& row : rows) {
    const schema::BackupRestore& restore = row.restore();
    const volumes::DataSet set = set_of(snapshot, row);
    const schema::Backup& backup = restore.sources().empty() ? restore.backup() : restore.sources(0).backup();
    const auto age = std::chrono::floor<std::chrono::seconds>(std::max(Duration(), now - WallTime{backup.time()}));
    reply.add_plan(std::format("{} is restored on node {} from {} {:.8}, which was made {} ago.", restore.name(),
                               restore.node_name(), backup.dump() ? "dump" : "backup", backup.id(),
                               format_duration(age)));
    if (restore.beside().empty()) {
      if (!backup.dump()) reply.add_plan("Tasks that run are stopped once the files are fetched, and start on them.");
      reply.add_losses(std::format("The restore loses {}.", writes_lost_by_restore(snapshot, row, set, now)));
    }

    lasting += std::format("{} {} {} {}\n", row.path(), restore.node_id(), backup.id(), restore.overwrite());
    for (const schema::BackupSource& source : restore.sources()) lasting += source.backup().id();
    for (const std::string& loss : losses_of_restore(snapshot, row, set)) {
      lasting += loss;
      reply.add_losses(loss);
    }
  }
  reply.set_plan_id(std::format("{:016x}", std::hash<std::string>()(lasting)));
}

}  // namespace steppe::server
