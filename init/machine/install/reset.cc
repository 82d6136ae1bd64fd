#include "init/machine/install/reset.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <optional>

#include "init/machine/gpt_write.h"
#include "init/machine/layout.h"
#include "init/machine/storage/disk_facts.h"
#include "init/machine/storage/storage.h"

namespace steppe::install {
namespace {

using machine::DiskFacts;
using machine::Partition;
using storage::Hardware;
using storage::partition_path;

// Below the state partition: what was applied over the machine's API, and what is in the first of extension::kDirectories.
constexpr std::string_view kConfiguration = "config", kExtensions = "extensions";

struct Place {
  const DiskFacts* disk;
  const Partition* partition;
  std::string path() const { return partition_path(disk->device, partition->number); }
};

bool is_data(const Partition& partition) { return partition.type == *machine::parse_guid(machine::kTypeData); }

bool mounted_at(const std::vector<kernel::MountEntry>& mounts, const Place& place, const char* at) {
  return std::ranges::any_of(mounts, [&](const kernel::MountEntry& mount) { return mount.target == at && storage::is_source_of(mount.source, place.path()); });
}

Result<std::optional<Place>> find(const std::vector<DiskFacts>& disks, const std::vector<kernel::MountEntry>& mounts, machine::BootedFrom booted, std::string_view type_text, const char* at) {
  const machine::Guid type = *machine::parse_guid(type_text);
  std::vector<Place> found;
  for (const DiskFacts& disk : disks) {
    if (!disk.gpt) continue;
    for (const Partition& partition : disk.gpt->partitions) {
      if (partition.type == type) found.push_back({&disk, &partition});
    }
  }
  for (const Place& place : found) {
    if (mounted_at(mounts, place, at)) return std::optional(place);
  }
  if (booted == machine::BootedFrom::kKnown && std::ranges::none_of(disks, &DiskFacts::booted)) return std::optional<Place>();
  if (std::ranges::any_of(found, [](const Place& place) { return place.disk->booted; })) std::erase_if(found, [](const Place& place) { return !place.disk->booted; });
  else std::erase_if(found, [](const Place& place) { return place.disk->removable; });
  if (found.empty()) return std::optional<Place>();
  if (found.size() == 1) return std::optional(found.front());
  std::string names;
  for (const Place& place : found) names += (names.empty() ? "" : ", ") + place.path();
  return Error(Code::kInvalid, std::format("nothing is mounted on {}, and several partitions could be meant: {}", at, names));
}

bool is_extension(const kernel::DirectoryEntry& entry) { return entry.type == kernel::FileType::kFile && entry.name.ends_with(".ext"); }

Result<> empty_extensions(const kernel::Beneath& root) {
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, root.list(kExtensions));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!is_extension(entry)) STEPPE_TRY_VOID(root.remove_tree(std::format("{}/{}", kExtensions, entry.name)));
  }
  return {};
}

Result<> empty_but(const kernel::Beneath& root, Keep keep) {
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, root.list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.name == kConfiguration && keep == Keep::kConfiguration) continue;
    if (entry.name == kExtensions && entry.type == kernel::FileType::kDirectory) STEPPE_TRY_VOID(empty_extensions(root));
    else STEPPE_TRY_VOID(root.remove_tree(entry.name));
  }
  STEPPE_TRY(const kernel::Fd directory, root.open("", O_RDONLY | O_DIRECTORY));
  if (::syncfs(directory.get()) != 0) return Error::from_errno(errno, "sync " + root.name());
  return {};
}

}  // namespace

Keep least_to_keep(const kernel::Beneath& state) {
  const Result<std::vector<kernel::DirectoryEntry>> there = state.list(kExtensions);
  return there.ok() && std::ranges::any_of(*there, is_extension) ? Keep::kExtensions : Keep::kNothing;
}

Result<std::vector<Marked>> choose_marks(const std::vector<DiskFacts>& disks, const std::vector<kernel::MountEntry>& mounts, Keep keep, machine::BootedFrom booted) {
  STEPPE_TRY(const std::optional<Place> data, find(disks, mounts, booted, machine::kTypeData, storage::kDataAt));
  STEPPE_TRY(const std::optional<Place> state, find(disks, mounts, booted, machine::kTypeState, storage::kStateAt));
  if (!data && !state) return Error(Code::kNotFound, "no disk of this machine has state or data of it: what it has is in memory and goes with a reboot");
  std::vector<Marked> out;
  if (data) out.push_back({data->disk->device, data->partition->number, machine::kUnfinished});
  if (!state) return out;
  // Data was here before a configuration put it elsewhere, and will be again without that one.
  for (const Partition& partition : state->disk->gpt->partitions) {
    if (is_data(partition) && (!data || data->partition != &partition)) out.push_back({state->disk->device, partition.number, machine::kUnfinished});
  }
  if (keep == Keep::kConfiguration && (state->partition->attributes & (machine::kUnfinished | machine::kKeepExtensions)) != 0)
    return Error(Code::kExists, state->path() + " will be new at the next start: a reset of everything was asked for before");
  const uint64_t all = keep == Keep::kExtensions && mounted_at(mounts, *state, storage::kStateAt) ? machine::kKeepExtensions : machine::kUnfinished;
  out.push_back({state->disk->device, state->partition->number, keep == Keep::kConfiguration ? machine::kKeepConfig : all});
  return out;
}

Result<std::string> mark_for_reset(Hardware& hardware, const std::vector<kernel::MountEntry>& mounts, Keep keep) {
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware.disks());
  const std::string booted = hardware.booted_partition();
  std::vector<DiskFacts> facts;
  for (const device::Disk& disk : disks) facts.push_back(facts_of(hardware, disk, booted));
  STEPPE_TRY(const std::vector<Marked> marks, choose_marks(facts, mounts, keep, storage::booted_from(booted)));
  std::string names;
  for (size_t i = 0; i < marks.size();) {
    const std::string& disk = marks[i].disk;
    machine::GptChange change;
    for (; i < marks.size() && marks[i].disk == disk; ++i) {
      names += (names.empty() ? "" : " and ") + partition_path(disk, marks[i].number);
      change.mark.push_back({marks[i].number, marks[i].bits});
    }
    STEPPE_TRY(const std::unique_ptr<machine::BlockWriter> writer, hardware.open(disk, Hardware::Access::kWrite));
    STEPPE_TRY_VOID(change_gpt(*writer, change).wrap("mark " + disk));
  }
  return names;
}

Result<std::string> take_back_reset(Hardware& hardware, const std::vector<kernel::MountEntry>& mounts) {
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware.disks());
  std::string names;
  for (const device::Disk& disk : disks) {
    STEPPE_TRY(const std::unique_ptr<machine::BlockWriter> writer, hardware.open(disk.path, Hardware::Access::kRead));
    const Result<machine::Gpt> gpt = read_gpt(*writer);
    if (!gpt.ok()) continue;
    const auto is_mounted = [&](const Partition& partition, const char* at) {
      return std::ranges::any_of(mounts, [&](const kernel::MountEntry& mount) { return mount.target == at && storage::is_source_of(mount.source, partition_path(disk.path, partition.number)); });
    };
    const auto is_marked = [](const Partition& partition) { return (partition.attributes & machine::kMarks) != 0; };
    const bool beside_state = std::ranges::any_of(gpt->partitions, [&](const Partition& partition) { return is_marked(partition) && is_mounted(partition, storage::kStateAt); });
    machine::GptChange change;
    for (const Partition& partition : gpt->partitions) {
      // Another one that is not mounted may be marked because it was never finished.
      const bool ours = is_mounted(partition, storage::kStateAt) || is_mounted(partition, storage::kDataAt) || (beside_state && is_data(partition));
      if (!ours || !is_marked(partition)) continue;
      change.finish.push_back(partition.number);
      names += (names.empty() ? "" : " and ") + partition_path(disk.path, partition.number);
    }
    if (change.finish.empty()) continue;
    STEPPE_TRY(const std::unique_ptr<machine::BlockWriter> table, hardware.open(disk.path, Hardware::Access::kWrite));
    STEPPE_TRY_VOID(change_gpt(*table, change).wrap("mark " + disk.path));
  }
  if (names.empty()) return Error(Code::kNotFound, "no reset was asked for");
  return names;
}

Result<bool> empty_marked_state(Hardware& hardware, const std::string& state, const kernel::Beneath& root) {
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware.disks());
  for (const device::Disk& disk : disks) {
    const auto known = std::ranges::find(disk.partitions, state, &device::DiskPartition::path);
    if (known == disk.partitions.end()) continue;
    STEPPE_TRY(const std::unique_ptr<machine::BlockWriter> writer, hardware.open(disk.path, Hardware::Access::kWrite));
    STEPPE_TRY(const machine::Gpt gpt, read_gpt(*writer));
    const auto partition = std::ranges::find(gpt.partitions, known->number, &Partition::number);
    const uint64_t marks = partition == gpt.partitions.end() ? 0 : partition->attributes & machine::kMarks;
    if ((marks & (machine::kKeepConfig | machine::kKeepExtensions)) == 0) return false;
    STEPPE_TRY_VOID(empty_but(root, (marks & machine::kKeepExtensions) != 0 ? Keep::kExtensions : Keep::kConfiguration).wrap("empty " + state));
    STEPPE_TRY_VOID(change_gpt(*writer, {.finish = {known->number}}));
    return true;
  }
  return false;
}

}  // namespace steppe::install
