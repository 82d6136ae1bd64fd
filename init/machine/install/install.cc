#include "init/machine/install/install.h"

#include <sys/mount.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/applied_document.h"
#include "init/machine/gpt_write.h"
#include "init/machine/layout.h"
#include "init/machine/storage/content.h"
#include "init/machine/storage/disk_facts.h"
#include "init/machine/storage/storage.h"
#include "init/upgrade/slot_name.h"
#include "init/upgrade/grub_slots.h"

namespace steppe::install {
namespace {

using machine::BlockWriter;
using machine::Partition;
using storage::Hardware;
using storage::partition_path;

constexpr unsigned long kFlags = MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME | MS_DIRSYNC;
constexpr const char* kOptions = "fmask=0177,dmask=0077,errors=remount-ro,tz=UTC";
constexpr uint64_t kEmptiedMib = 8;  // of the ESP: boot sectors, both tables and the root directory, wherever FAT32 puts them
constexpr const char* kLoaderPart = "loader.part";

class Text final : public upgrade::ImageSource {
 public:
  explicit Text(std::string_view text) : text_(text) {}
  Result<size_t> read(uint64_t offset, ByteSpan into) override {
    const std::string_view rest = offset < text_.size() ? text_.substr(offset).substr(0, into.size()) : "";
    std::ranges::copy(as_bytes(rest), into.begin());
    return rest.size();
  }

 private:
  std::string_view text_;
};

// For what is no image: that it has the right bytes is all there is to say.
class AnyFile final : public upgrade::ImageJudge {
 public:
  Result<upgrade::Judged> judge(upgrade::SlotDirectory&, const std::string&, uint64_t) override { return upgrade::Judged{}; }
};

class Installation {
 public:
  Installation(Hardware& hardware, Files& files, upgrade::ImageJudge& judge, const Request& request) : hardware_(hardware), files_(files), judge_(judge), request_(request) {}

  Result<> run(const std::function<void(std::string_view)>& say) {
    STEPPE_TRY_VOID(release());
    STEPPE_TRY(target_, find_target(hardware_, files_, request_.disk));
    Content content{.image = Bytes{request_.image.size}, .extensions = {}};
    for (const File& extension : request_.extensions) content.extensions = Bytes{content.extensions.count + extension.size};
    STEPPE_TRY_VOID(check_target(target_, request_.wipe, content));
    STEPPE_TRY(partitions_, lay_out(target_.facts, content));
    for (Partition& partition : partitions_) {
      partition.unique = machine::random_guid(hardware_.rng());
      partition.attributes = machine::kUnfinished;
      if (encrypted() && partition.label == machine::kLabelState) partition.attributes |= machine::kEncrypted;
    }
    for (const Step step : order()) {
      say(step_name(step));
      Result<> done = perform(step).wrap(std::string(step_name(step)) + " on " + disk());
      if (done.ok()) continue;
      if (mounted_) (void)files_.unmount(kMountedAt);
      return done;
    }
    return {};
  }

 private:
  // What an installation that was killed left mounted would keep its disk in use until the machine ends.
  Result<> release() {
    STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, files_.mounts());
    for (const kernel::MountEntry& mount : mounts) {
      if (mount.target == kMountedAt || mount.target == kStateMountedAt) STEPPE_TRY_VOID(files_.unmount(mount.target));
    }
    return {};
  }

  bool encrypted() const { return request_.volumes != nullptr; }
  const std::string& disk() const { return target_.facts.device; }
  std::string esp() const { return partition_path(disk(), partitions_.front().number); }
  std::string below(std::string_view path) const { return std::string(kMountedAt) + "/" + std::string(path); }
  std::string loader_directory() const { return below(machine::kLoaderX64.substr(0, machine::kLoaderX64.rfind('/'))); }

  Result<> perform(Step step) {
    switch (step) {
      case Step::kTable: return write_table();
      case Step::kFormat: return format();
      case Step::kMount: return mount();
      case Step::kImage: return copy(below(machine::kImageDirectory), upgrade::part_name(request_.version), request_.image, judge_);
      case Step::kExtensions: return write_extensions();
      case Step::kSettings: return write_settings();
      case Step::kLoader: {
        AnyFile any;
        return copy(loader_directory(), kLoaderPart, request_.loader, any);
      }
      case Step::kTableWhole: return finish_table();
      case Step::kApplied: return request_.applied || encrypted() ? make_state() : Result<>();
      case Step::kNameImage: return rename(below(machine::kImageDirectory), upgrade::part_name(request_.version), upgrade::slot_file_name({.version = request_.version, .counter = {}}));
      case Step::kNameLoader: {
        STEPPE_TRY_VOID(rename(loader_directory(), kLoaderPart, request_.loader_name));
        return write_bios_loader();
      }
      case Step::kUnmount: mounted_ = false; return files_.unmount(kMountedAt);
    }
    return {};
  }

  Result<> write_table() {
    // An installation that was killed may have left its volume open. Usually none is, and closing fails.
    for (const device::DiskPartition& partition : target_.known) {
      if (encrypted()) (void)request_.volumes->close(partition.path);
    }
    // Whoever uses a partition still needs it: the kernel says so before anything is gone.
    for (const device::DiskPartition& partition : target_.known) STEPPE_TRY_VOID(hardware_.forget_partition(disk(), partition.number));
    STEPPE_TRY(std::unique_ptr<BlockWriter> writer, hardware_.open(disk(), Hardware::Access::kWrite));
    STEPPE_TRY_VOID(new_gpt(*writer, machine::random_guid(hardware_.rng())));
    STEPPE_TRY_VOID(storage::erase_signatures(*writer));
    // An older installation's ESP began at the same place: its loader and images must not come back with the new table.
    const std::string nothing(1 << 20, '\0');
    const uint64_t piece = nothing.size() / writer->block_bytes();
    for (uint64_t i = 0; i < kEmptiedMib; ++i) STEPPE_TRY_VOID(writer->write(partitions_.front().first + i * piece, as_bytes(nothing)));
    STEPPE_TRY_VOID(writer->flush());
    STEPPE_TRY_VOID(change_gpt(*writer, {.add = {partitions_.front()}}));
    return announce(partitions_.front());
  }

  Result<> finish_table() {
    STEPPE_TRY(std::unique_ptr<BlockWriter> writer, hardware_.open(disk(), Hardware::Access::kWrite));
    STEPPE_TRY_VOID(change_gpt(*writer, {.add = {partitions_.begin() + 1, partitions_.end()}, .finish = {partitions_.front().number}}));
    return {};
  }

  Result<> make_state() {
    const Partition& state = *std::ranges::find(partitions_, *machine::parse_guid(machine::kTypeState), &Partition::type);
    const std::string device = partition_path(disk(), state.number);
    STEPPE_TRY_VOID(announce(state));
    Result<> filled = make_ext4(hardware_, disk(), target_.facts.block_bytes, state, state.label, request_.volumes);
    if (filled.ok()) filled = fill_state(encrypted() ? storage::opened_path(device) : device);
    const Result<> closed = encrypted() ? request_.volumes->close(device) : Result<>();
    STEPPE_TRY_VOID(filled);
    STEPPE_TRY_VOID(closed);
    STEPPE_TRY(std::unique_ptr<BlockWriter> writer, hardware_.open(disk(), Hardware::Access::kWrite));
    STEPPE_TRY_VOID(change_gpt(*writer, {.finish = {state.number}}));
    return {};
  }

  Result<> fill_state(const std::string& device) {
    STEPPE_TRY_VOID(files_.make_directory(kStateMountedAt));
    STEPPE_TRY_VOID(hardware_.mount({device, kStateMountedAt, "ext4", kFlags, ""}));
    const std::string directory = std::string(kStateMountedAt) + "/config";
    Result<> written = files_.make_directory(directory);
    if (written.ok() && request_.applied) written = copy_text(directory, std::string(machine::kAppliedName), *request_.applied);
    if (written.ok() && encrypted() && request_.configuration) written = copy_text(directory, std::string(machine::kInstalledConfigFile), *request_.configuration);
    AnyFile any;
    for (const auto& [name, file] : request_.beside_applied) {
      if (written.ok()) written = copy(directory, name, file, any);
    }
    const Result<> unmounted = files_.unmount(kStateMountedAt);
    STEPPE_TRY_VOID(written);
    return unmounted;
  }

  Result<> announce(const Partition& partition) {
    const uint64_t block = target_.facts.block_bytes;
    return hardware_.add_partition(disk(), partition.number, Bytes{partition.first * block}, Bytes{(partition.last - partition.first + 1) * block});
  }

  Result<> format() {
    const std::string serial = std::format("{:08x}", hardware_.rng().next() & 0xffffffff);
    STEPPE_TRY(const storage::ProgramEnd end, hardware_.run(kFatFormatter, {"-F", "32", "-n", std::string(machine::kLabelEsp), "-i", serial, esp()}, kFormatLimit));
    if (end.code == 0 && end.signal == 0) return {};
    return {Code::kIo, std::format("mkfs.fat ended with {}: {}", end.signal != 0 ? end.signal + 128 : end.code, trim(end.text).substr(0, 160))};
  }

  Result<> mount() {
    STEPPE_TRY_VOID(files_.make_directory(kMountedAt));
    STEPPE_TRY_VOID(hardware_.mount({esp(), kMountedAt, "vfat", kFlags, kOptions}));
    mounted_ = true;
    for (const std::string& path : {below(machine::kImageDirectory), loader_directory(), below("loader")}) STEPPE_TRY_VOID(files_.make_directory(path));
    return {};
  }

  Result<> copy(const std::string& path, const std::string& name, const File& file, upgrade::ImageJudge& judge) {
    STEPPE_TRY(const std::unique_ptr<upgrade::SlotDirectory> directory, files_.directory(path));
    const upgrade::Step step{.kind = upgrade::StepKind::kWrite, .name = name, .to = {}, .digest = file.digest, .size = file.size, .record = {}};
    STEPPE_TRY_VOID(upgrade::write_verified(*directory, judge, step, file.bytes));
    return directory->sync_directory();
  }

  Result<> copy_text(const std::string& path, const std::string& name, std::string_view text) {
    Text source(text);
    AnyFile any;
    return copy(path, name, {text.size(), upgrade::sha256(as_bytes(text)), &source}, any);
  }

  // Under the names by which a start finds them (init/upgrade/extension/files.h).
  Result<> write_extensions() {
    if (request_.extensions.empty()) return {};
    STEPPE_TRY_VOID(files_.make_directory(below(machine::kExtensionDirectory)));
    AnyFile any;
    for (const File& extension : request_.extensions) STEPPE_TRY_VOID(copy(below(machine::kExtensionDirectory), hex(extension.digest) + ".ext", extension, any));
    return {};
  }

  // A BIOS starts no disk of larger sectors.
  bool for_bios() const { return request_.bios_loader.size() > upgrade::grub::kSector && target_.facts.block_bytes == upgrade::grub::kSector; }

  Result<> write_bios_files() {
    namespace grub = upgrade::grub;
    const std::string directory = below(grub::kDirectory);
    STEPPE_TRY_VOID(files_.make_directory(directory));
    STEPPE_TRY_VOID(copy_text(directory, grub::kOrderFile, grub::order_of({upgrade::slot_file_name({.version = request_.version, .counter = {}})})));
    STEPPE_TRY_VOID(copy_text(directory, grub::kTriesFile, grub::write_environment({}).value_or("")));
    return copy_text(directory, grub::kBootCodeFile, request_.bios_loader);
  }

  // The first sector comes last: with it the disk starts.
  Result<> write_bios_loader() {
    namespace grub = upgrade::grub;
    if (!for_bios()) return {};
    const std::string_view core = std::string_view(request_.bios_loader).substr(grub::kSector);
    if (core.size() % grub::kSector != 0 || grub::kCoreSector + core.size() / grub::kSector > partitions_.front().first)
      return {Code::kCorrupt, std::format("the medium's {} is damaged", grub::kBootCodeFile)};
    STEPPE_TRY(std::unique_ptr<BlockWriter> writer, hardware_.open(disk(), Hardware::Access::kWrite));
    STEPPE_TRY_VOID(writer->write(grub::kCoreSector, as_bytes(core)));
    STEPPE_TRY_VOID(writer->flush());
    std::string sector(grub::kSector, '\0');
    STEPPE_TRY_VOID(writer->read(0, std::as_writable_bytes(std::span(sector))));
    sector.replace(0, grub::kMbrCodeBytes, request_.bios_loader, 0, grub::kMbrCodeBytes);
    STEPPE_TRY_VOID(writer->write(0, as_bytes(sector)));
    return writer->flush();
  }

  Result<> write_settings() {
    if (for_bios()) STEPPE_TRY_VOID(write_bios_files());
    for (const auto& [path, bytes] : request_.loader_files) {
      const std::string directory = below(path.substr(0, path.rfind('/')));
      STEPPE_TRY_VOID(files_.make_directory(directory));
      STEPPE_TRY_VOID(copy_text(directory, path.substr(path.rfind('/') + 1), bytes));
    }
    STEPPE_TRY_VOID(copy_text(below("loader"), "loader.conf", request_.loader_settings));
    if (encrypted()) return copy_text(kMountedAt, std::string(machine::kSealedKeyFile), request_.sealed_key);
    if (!request_.configuration) return {};
    return copy_text(kMountedAt, std::string(machine::kConfigFile), *request_.configuration);
  }

  Result<> rename(const std::string& path, const std::string& from, const std::string& to) {
    STEPPE_TRY(const std::unique_ptr<upgrade::SlotDirectory> directory, files_.directory(path));
    STEPPE_TRY_VOID(directory->rename(from, to));
    return directory->sync_directory();
  }

  Hardware& hardware_;
  Files& files_;
  upgrade::ImageJudge& judge_;
  const Request& request_;
  Target target_;
  std::vector<Partition> partitions_;
  bool mounted_ = false;
};

// Who uses a disk; "" for nobody.
std::string user_of(const device::Disk& disk, const std::vector<kernel::MountEntry>& mounts) {
  for (const kernel::MountEntry& mount : mounts) {
    const bool whole = mount.source == disk.path;
    const auto is_mounted = [&](const device::DiskPartition& partition) { return storage::is_source_of(mount.source, partition.path); };
    if (whole || std::ranges::any_of(disk.partitions, is_mounted)) return mount.source + " is mounted on " + mount.target;
  }
  return "";
}

}  // namespace

Result<Target> find_target(Hardware& hardware, Files& files, const std::string& disk) {
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware.disks());
  STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, files.mounts());
  std::string names;
  for (const device::Disk& one : disks) {
    if (std::ranges::contains(one.partitions, disk, &device::DiskPartition::path)) return Error(Code::kInvalid, disk + " is a partition: an installation takes all of a disk, here " + one.path);
    if (one.path != disk && !std::ranges::contains(one.links, disk)) {
      names += std::format("{}{} of {} MiB", names.empty() ? "" : ", ", one.path, one.bytes >> 20);
      continue;
    }
    return Target{.facts = facts_of(hardware, one, hardware.booted_partition()), .read_only = one.read_only, .used = user_of(one, mounts), .known = one.partitions};
  }
  return Error(Code::kNotFound, std::format("this machine has no disk {}; it has {}", disk, names.empty() ? "none" : names));
}

Result<> install(Hardware& hardware, Files& files, upgrade::ImageJudge& judge, const Request& request, const std::function<void(std::string_view)>& say) {
  return Installation(hardware, files, judge, request).run(say);
}

}  // namespace steppe::install
