#include "init/upgrade/esp/machine_slots.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>

#include "init/base/text.h"
#include "init/machine/kernel_arguments.h"
#include "init/machine/layout.h"
#include "init/sys/fat/volume.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mount_syntax/options.h"
#include "init/sys/kernel/mounts.h"
#include "init/upgrade/esp/uboot_trial.h"
#include "init/upgrade/fallback_entry.h"
#include "init/upgrade/grub_slots.h"
#include "init/upgrade/tryboot.h"

namespace steppe::esp {

namespace {

class BlockDevice final : public fat::Device {
 public:
  // O_EXCL: whoever has it mounted elsewhere keeps it, and we leave it alone.
  static Result<BlockDevice> open(const std::string& path) {
    STEPPE_TRY(kernel::Fd file, kernel::open_host(path, O_RDWR | O_EXCL));
    const off_t size = ::lseek(file.get(), 0, SEEK_END);
    if (size < 0) return Error::from_errno(errno, "size of " + path);
    return BlockDevice(std::move(file), static_cast<uint64_t>(size));
  }
  uint64_t size() const override { return size_; }
  Result<> read(uint64_t offset, ByteSpan into) override {
    if (::pread(file_.get(), into.data(), into.size(), static_cast<off_t>(offset)) == static_cast<ssize_t>(into.size())) return {};
    return Error::from_errno(errno != 0 ? errno : EIO, "read the ESP's device");
  }
  Result<> write(uint64_t offset, ByteView bytes) override {
    if (::pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset)) == static_cast<ssize_t>(bytes.size())) return {};
    return Error::from_errno(errno != 0 ? errno : EIO, "write the ESP's device");
  }
  Result<> sync() override {
    if (::fsync(file_.get()) != 0) return Error::from_errno(errno, "sync the ESP's device");
    return {};
  }

 private:
  BlockDevice(kernel::Fd file, uint64_t size) : file_(std::move(file)), size_(size) {}
  kernel::Fd file_;
  uint64_t size_;
};

// mount(2)'s flags and data from what mountinfo shows.
struct MountWords {
  unsigned long flags = 0;
  std::string data;
};
MountWords mount_words(const kernel::MountEntry& entry) {
  const kernel::SortedMountOptions super = kernel::sort_mount_options(entry.super_options);
  return {kernel::sort_mount_options(entry.options).flags | super.flags, join(super.rest, ",")};
}

using Change = std::function<Result<>(fat::Volume&)>;
Result<> change_on(const std::string& device, const Change& change) {
  STEPPE_TRY(BlockDevice bytes, BlockDevice::open(device));
  STEPPE_TRY(fat::Volume volume, fat::Volume::open(bytes));
  STEPPE_TRY_VOID(change(volume));
  return bytes.sync();
}

Result<> change_unmounted(const std::string& efi, const Change& change) {
  STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, kernel::read_mountinfo());
  const auto mounted = std::ranges::find_last(mounts, efi, &kernel::MountEntry::target);
  if (mounted.empty()) return {Code::kNotFound, efi + " is not mounted"};
  const kernel::MountEntry& entry = mounted.front();
  const MountWords words = mount_words(entry);
  if (::umount2(efi.c_str(), UMOUNT_NOFOLLOW) != 0) return Error::from_errno(errno, "unmount " + efi);
  Result<> done = change_on(entry.source, change);
  if (::mount(entry.source.c_str(), efi.c_str(), entry.type.c_str(), words.flags, words.data.c_str()) != 0)
    return Error::from_errno(errno, "mount " + efi + " again, with \"" + words.data + "\"" + (done.ok() ? "" : ", after: " + done.error().message()));
  return done;
}

Result<> prepare_step_back(const std::string& efi, upgrade::SlotDirectory& images, const upgrade::Plan& plan) {
  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(efi));
  STEPPE_TRY_VOID(esp.make_directories(upgrade::kFallbackDirectory, 0700));
  STEPPE_TRY(fat::MountedDirectory entries, fat::MountedDirectory::open(efi + "/" + std::string(upgrade::kFallbackDirectory), {}));
  return upgrade::write_fallback_entry(entries, images, plan);
}

}  // namespace

std::optional<uint32_t> booted_side(const Places& places) {
  const std::string side = machine::argument_named(kernel::read_host_file(places.command_line).value_or(""), "boot_side");
  for (const uint32_t partition : upgrade::tryboot::kSides)
    if (side == std::to_string(partition)) return partition;
  return std::nullopt;
}

Result<> repair_partition(const std::string& device) {
  return change_on(device, [](fat::Volume& volume) -> Result<> {
    STEPPE_TRY([[maybe_unused]] const fat::Volume::Repaired repaired, volume.repair());
    return {};
  });
}

bool needs_recovery(const std::vector<upgrade::DirectoryEntry>& entries) {
  bool has_first_choice = false, has_set_aside = false;
  for (const upgrade::DirectoryEntry& entry : entries) {
    const auto name = upgrade::parse_slot_name(entry.name);
    has_first_choice = has_first_choice || (name && (name->good() || name->tries_left()));
    has_set_aside = has_set_aside || (name && name->set_aside());
  }
  if (has_set_aside && !has_first_choice) return true;

  std::set<std::string> versions;
  return std::ranges::any_of(entries, [&](const upgrade::DirectoryEntry& entry) {
    if (upgrade::is_part_name(entry.name) || upgrade::is_short_name(entry.name)) return true;
    const auto name = upgrade::parse_slot_name(entry.name);
    return name && (entry.size == 0 || name->bad() || !versions.insert(name->version).second);
  });
}

std::optional<std::string> running_trial(const std::vector<upgrade::DirectoryEntry>& entries, std::string_view running_version) {
  for (const upgrade::DirectoryEntry& entry : entries) {
    const auto name = upgrade::parse_slot_name(entry.name);
    if (name && name->version == running_version && name->counter && !name->set_aside()) return entry.name;
  }
  return std::nullopt;
}

Result<> forget_unmounted(const std::string& efi, const std::string& name) {
  return change_unmounted(efi, [&](fat::Volume& volume) { return volume.forget(machine::kImageDirectory, name); });
}

Result<> replace_loader(const std::string& efi, const std::string& name, std::string_view bytes) {
  const std::string directory(machine::kLoaderX64.substr(0, machine::kLoaderX64.rfind('/')));
  {
    STEPPE_TRY(fat::MountedDirectory place, fat::MountedDirectory::open(efi + "/" + directory, {}));
    STEPPE_TRY(const std::vector<upgrade::DirectoryEntry> entries, place.list());
    const bool left = std::ranges::any_of(entries, [](const upgrade::DirectoryEntry& one) { return equals_ignoring_case(one.name, kOldLoader); });
    if (left) STEPPE_TRY_VOID(place.remove(kOldLoader));
    STEPPE_TRY_VOID(place.create(kOldLoader));
    STEPPE_TRY_VOID(place.append(kOldLoader, as_bytes(bytes)));
    STEPPE_TRY_VOID(place.sync_file(kOldLoader));
    STEPPE_TRY_VOID(place.sync_directory());
    STEPPE_TRY_VOID(place.drop_caches(kOldLoader));
    STEPPE_TRY(const upgrade::Digest digest, upgrade::digest_of(place, kOldLoader, bytes.size()));
    if (digest != upgrade::sha256(as_bytes(bytes))) return {Code::kCorrupt, "the boot loader reads back with other bytes: the disk is faulty"};
  }
  return change_unmounted(efi, [&](fat::Volume& volume) { return volume.exchange(directory, name, kOldLoader); });
}

Result<fat::Volume::Repaired> MachineSlots::repair_esp(const Places& places) {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, kernel::lock_file(places.lock));
  fat::Volume::Repaired repaired;
  STEPPE_TRY_VOID(change_unmounted(places.efi, [&](fat::Volume& volume) -> Result<> {
    STEPPE_TRY(repaired, volume.repair());
    return {};
  }));
  return repaired;
}

Result<MachineSlots> MachineSlots::open(const Places& places, std::vector<std::string>& problems) {
  Result<kernel::Fd> lock = kernel::lock_file(places.lock);
  if (!lock.ok()) {
    const bool other = lock.error().code() == Code::kUnavailable;
    return std::move(lock).error().wrap(other ? "another change of the slots is under way" : "the lock of the slots");
  }
  MachineSlots slots(places, *std::move(lock));
  // A card has its images elsewhere (card_slots.h).
  const std::string images = booted_side(places) ? places.efi : places.efi + "/" + std::string(machine::kImageDirectory);
  struct stat status;
  if (::stat(images.c_str(), &status) != 0)
    return {Code::kNotFound, "this machine has no slots: there is no " + images + " (it was started over the network, or from a medium without an EFI system partition)"};
  auto forget = [efi = places.efi](const std::string& name) { return forget_unmounted(efi, name); };
  STEPPE_TRY(fat::MountedDirectory directory, fat::MountedDirectory::open(images, std::move(forget)));
  slots.images_ = std::make_unique<fat::MountedDirectory>(std::move(directory));
  slots.keys_ = read_keys(places.keys, problems);
  slots.told_ = read_rules(places.keys.back());
  slots.firmware_ = read_firmware_lists(places.efivars);
  slots.judge_ = std::make_unique<ConfinedJudge>(images, verify::Requirements{.keys = slots.keys_, .arch = kArch, .firmware = slots.firmware_.ok() ? *slots.firmware_ : std::nullopt});
  return slots;
}

Result<upgrade::Facts> MachineSlots::survey() {
  upgrade::Store store{*images_, *images_, *judge_};
  STEPPE_TRY(upgrade::Facts facts, upgrade::survey(store, read_boot_facts(places_.efivars, places_.manifest)));
  // What runs was started. Where db does not say why, something else decides (shim, with keys of its own), and refusing by db would be wrong.
  const Result<upgrade::Running> running = upgrade::find_running(facts);
  if (running.ok() && running->file && !facts.files[*running->file].barred.empty()) {
    for (upgrade::SlotFile& file : facts.files) file.barred.clear();
    firmware_ = std::optional<verify::FirmwareLists>();
  }
  return facts;
}

Result<std::optional<std::string>> MachineSlots::take_over_count() {
  Result<fat::MountedDirectory> bios = fat::MountedDirectory::open(places_.efi + "/" + std::string(upgrade::grub::kDirectory), {});
  if (!bios.ok() && bios.error().code() != Code::kNotFound) return bios.error();
  if (bios.ok()) {
    STEPPE_TRY_VOID(upgrade::grub::take_over_count(*bios, *images_));
    STEPPE_TRY_VOID(upgrade::grub::keep_order(*bios, *images_, {}));
  }
  return UBootTrial(places_.efi, places_.efivars).count_start(*images_);
}

Result<> MachineSlots::carry_out(const upgrade::Plan& plan, upgrade::ImageSource* source) {
  // Closed before the plan, which may have to unmount the ESP.
  if (auto bios = fat::MountedDirectory::open(places_.efi + "/" + std::string(upgrade::grub::kDirectory), {}); bios.ok())
    STEPPE_TRY_VOID(upgrade::grub::keep_order(*bios, *images_, plan).wrap("the order of the images for a BIOS"));
  if (upgrade::sets_aside(plan)) {
    // A full ESP must not keep a machine from leaving an image. The loader falls back without the entry too.
    Result<> prepared = prepare_step_back(places_.efi, *images_, plan);
    if (!prepared.ok() && prepared.error().sys_errno() != ENOSPC) return std::move(prepared).wrap("the boot loader's entry for a fallback");
  }
  const UBootTrial uboot(places_.efi, places_.efivars);
  STEPPE_TRY_VOID(uboot.prepare(*images_, plan).wrap("the boot loader's entry for a trial under U-Boot"));
  upgrade::Store store{*images_, *images_, *judge_};
  Result<> done = upgrade::carry_out(plan, store, source);
  Result<> arranged = uboot.arrange(*images_).wrap("the request for a trial under U-Boot");
  return done.ok() ? arranged : done;
}

namespace {

Error firmware_unknown(const Error& error) { return Error(error).wrap("Secure Boot is on, and what this machine's firmware starts is not known"); }

}  // namespace

Result<upgrade::Candidate> MachineSlots::judge_new(const std::string& path, uint64_t security_floor) const {
  STEPPE_TRY_VOID(judge_->require_keys());
  if (!firmware_.ok()) return firmware_unknown(firmware_.error());
  const ConfinedJudge judge("", verify::Requirements{.keys = keys_, .arch = kArch, .security_floor = security_floor, .firmware = *firmware_});
  STEPPE_TRY(ImageFile file, ImageFile::open(path));
  STEPPE_TRY(verify::Fit fit, judge.judge_file(path));
  if (!fit.barred.empty())
    return {Code::kDenied, "this machine's firmware would not start it (Secure Boot): " + fit.barred + ". Its signer's certificate goes into db first: see `steppe-image rotate`"};
  upgrade::Candidate candidate{.manifest = std::move(fit.manifest), .section = fit.section, .size = file.size()};
  STEPPE_TRY(candidate.digest, file.digest());
  STEPPE_TRY_VOID(check_told(candidate.digest, candidate.manifest));
  return candidate;
}

Result<> MachineSlots::check_told(const upgrade::Digest& digest, const upgrade::Manifest& manifest) const {
  if (!firmware_.ok()) return firmware_unknown(firmware_.error());
  if (!manifest.unlocks_disks && ::access(places_.encrypted.c_str(), F_OK) == 0)
    return {Code::kDenied, "this machine is encrypted, and version " + manifest.version + " " + std::string(kCannotUnlock)};
  if (!manifest.mounts_xfs && ::access(places_.xfs_data.c_str(), F_OK) == 0)
    return {Code::kDenied, "this machine's data is on XFS, which version " + manifest.version + " cannot mount: it needs the module xfs and mkfs.xfs (build it with -var drivers=full)"};
  return check_rules(told_, digest, manifest);
}

Result<> check_rules(const Result<ImageRules>& told, const upgrade::Digest& digest, const upgrade::Manifest& manifest) {
  if (!told.ok()) return Error(told.error()).wrap("what this machine's configuration says of images");
  if (std::ranges::find(told->refused, digest) != told->refused.end()) return {Code::kDenied, "the image " + hex(digest) + " is refused by this machine's configuration (keys.refused)"};
  if (manifest.security_version >= told->security_floor) return {};
  return {Code::kDenied, "the image has security version " + std::to_string(manifest.security_version) + ", this machine's configuration wants " +
                             std::to_string(told->security_floor) + " at least (security.version)"};
}

Result<ImageFile> ImageFile::open(const std::string& path, uint64_t most) {
  STEPPE_TRY(kernel::Fd file, kernel::open_host(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  struct stat status;
  if (::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) return {Code::kInvalid, path + " is no regular file"};
  if (static_cast<uint64_t>(status.st_size) > most) return {Code::kInvalid, path + " has " + std::to_string(status.st_size) + " bytes, " + std::to_string(most) + " are the most"};
  return ImageFile(std::move(file), static_cast<uint64_t>(status.st_size));
}

Result<size_t> ImageFile::read(uint64_t offset, ByteSpan into) {
  for (;;) {
    const ssize_t got = ::pread(file_.get(), into.data(), into.size(), static_cast<off_t>(offset));
    if (got >= 0) return static_cast<size_t>(got);
    if (errno != EINTR) return Error::from_errno(errno, "read the image");
  }
}

Result<upgrade::Digest> ImageFile::digest() {
  upgrade::Sha256 hash;
  std::string piece(256 << 10, '\0');
  for (uint64_t offset = 0; offset < size_;) {
    STEPPE_TRY(const size_t got, read(offset, std::as_writable_bytes(std::span(piece))));
    if (got == 0) return {Code::kCorrupt, "the image ends at byte " + std::to_string(offset)};
    hash.add(as_bytes(std::string_view(piece).substr(0, got)));
    offset += got;
  }
  return hash.finish();
}

}  // namespace steppe::esp
