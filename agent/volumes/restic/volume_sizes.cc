#include "agent/volumes/restic/volume_sizes.h"

#include <algorithm>

namespace steppe::restic {
namespace {

constexpr uint64_t kSmallestLossBytes = 16 << 10;
constexpr size_t kMaxListedVolumes = 1000, kLatestShrinkings = 2;

struct Shrinking {
  uint64_t bytes_before = 0;
  std::string before_id, after_id;
};

}  // namespace

Result<> add_listed_file(const ListedFile& file, VolumeSizes& sizes) {
  sizes[file.path.substr(0, file.path.find('/', 1))] += file.bytes;
  if (sizes.size() > kMaxListedVolumes) return {Code::kCorrupt, "it has too many volumes"};
  return {};
}

bool has_shrunk(uint64_t before, uint64_t after) {
  return after == 0 ? before > 0 : after < before / 2 && before - after >= kSmallestLossBytes;
}

std::set<std::string> backups_to_spare(const std::vector<schema::Backup>& backups, const SizesByBackup& sizes) {
  std::map<std::string, std::vector<Shrinking>> by_volume;
  for (size_t i = 1; i < backups.size(); ++i) {
    const VolumeSizes& after = sizes.at(backups[i - 1].id());
    for (const auto& [volume, bytes] : sizes.at(backups[i].id())) {
      if (has_shrunk(bytes, after.contains(volume) ? after.at(volume) : 0))
        by_volume[volume].push_back({bytes, backups[i].id(), backups[i - 1].id()});
    }
  }

  std::set<std::string> spared;
  for (auto& [volume, changes] : by_volume) {
    const Shrinking largest = std::ranges::max(changes, {}, &Shrinking::bytes_before);
    changes.resize(std::min(changes.size(), kLatestShrinkings));
    changes.push_back(largest);
    for (const Shrinking& change : changes) spared.insert({change.before_id, change.after_id});
  }
  return spared;
}

io::Task<Result<>> measure_backups(io::Loop& loop, Runner run, const std::vector<schema::Backup>& backups,
                                   SizesByBackup& sizes) {
  std::erase_if(sizes,
                [&](const auto& one) { return !std::ranges::contains(backups, one.first, &schema::Backup::id); });

  for (const schema::Backup& backup : backups) {
    if (sizes.contains(backup.id())) continue;
    VolumeSizes measured;
    const auto add = [&](const ListedFile& file) { return add_listed_file(file, measured); };
    STEPPE_CO_TRY_VOID(co_await list_backup(loop, run, backup.id(), add));
    sizes[backup.id()] = std::move(measured);
  }
  co_return Result<>();
}

}  // namespace steppe::restic
