#include "init/upgrade/esp/card_slots.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "init/sys/kernel/file_system.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"
#include "init/upgrade/verify/pe.h"

namespace steppe::esp {
namespace {

constexpr std::string_view kTrybootArgument = "0 tryboot";
constexpr unsigned long kSideFlags = MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME | MS_DIRSYNC;
constexpr size_t kUnpackPiece = 256 << 10, kMaxArgumentBytes = 4096;

class SideFile final : public verify::ImageBytes {
 public:
  SideFile(upgrade::SlotDirectory& side, upgrade::DirectoryEntry file) : side_(side), file_(std::move(file)) {}
  uint64_t size() const override { return file_.size; }
  Result<> read(uint64_t offset, ByteSpan into) override {
    STEPPE_TRY(const size_t got, side_.read(file_.name, offset, into));
    if (got != into.size()) return {Code::kCorrupt, file_.name + " ends before its size"};
    return {};
  }

 private:
  upgrade::SlotDirectory& side_;
  upgrade::DirectoryEntry file_;
};

Result<> sync_and_compare(upgrade::SlotDirectory& side, const std::string& name, uint64_t size,
                          upgrade::Digest digest) {
  STEPPE_TRY_VOID(side.sync_file(name));
  STEPPE_TRY_VOID(side.drop_caches(name));
  STEPPE_TRY(const upgrade::Digest found, upgrade::digest_of(side, name, size));
  if (found != digest) return {Code::kCorrupt, name + " reads back with other bytes: the SD card is faulty"};
  return {};
}

Result<> copy_section(SideFile& image, const verify::PeSection& section, upgrade::SlotDirectory& side,
                      const std::string& name) {
  STEPPE_TRY_VOID(side.create(name));
  upgrade::Sha256 hash;
  std::vector<std::byte> buffer(kUnpackPiece);
  for (uint64_t done = 0; done < section.used; done += buffer.size()) {
    const ByteSpan piece = ByteSpan(buffer).first(std::min<uint64_t>(buffer.size(), section.used - done));
    STEPPE_TRY_VOID(image.read(section.offset + done, piece));
    hash.add(piece);
    STEPPE_TRY_VOID(side.append(name, piece));
  }
  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  return sync_and_compare(side, name, section.used, digest);
}

// It parses in this process: the image's signature was checked in a child before.
class SectionUnpacker final : public upgrade::tryboot::Unpacker {
 public:
  Result<> unpack(upgrade::SlotDirectory& side, const std::string& name) override {
    using upgrade::tryboot::kUnpacked;
    STEPPE_TRY(const std::vector<upgrade::DirectoryEntry> entries, side.list());
    const auto entry = std::ranges::find(entries, name, &upgrade::DirectoryEntry::name);
    if (entry == entries.end()) return {Code::kNotFound, "there is no " + name};
    SideFile image(side, *entry);
    STEPPE_TRY(const verify::PeImage pe, verify::read_pe(image));
    const verify::PeSection *kernel = pe.find(".linux"), *initrd = pe.find(".initrd"), *arguments = pe.find(".cmdline");
    if (!kernel || !initrd || !arguments) return {Code::kInvalid, "expected one each of .linux, .initrd and .cmdline"};
    STEPPE_TRY(const std::string line, verify::read_section(image, *arguments, kMaxArgumentBytes));
    STEPPE_TRY(const std::string text, upgrade::tryboot::format_arguments(line.substr(0, line.find('\0'))));
    STEPPE_TRY_VOID(copy_section(image, *kernel, side, std::string(kUnpacked[0])));
    STEPPE_TRY_VOID(copy_section(image, *initrd, side, std::string(kUnpacked[1])));
    const std::string file(kUnpacked[2]);
    STEPPE_TRY_VOID(side.create(file));
    STEPPE_TRY_VOID(side.append(file, as_bytes(text)));
    return sync_and_compare(side, file, text.size(), upgrade::sha256(as_bytes(text)));
  }
};

Result<> write_reboot_argument(const std::string& path) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_WRONLY | O_CREAT | O_TRUNC, 0600));
  if (::write(file.get(), kTrybootArgument.data(), kTrybootArgument.size()) < 0)
    return Error::from_errno(errno, "write " + path);
  return {};
}

}  // namespace

Result<std::unique_ptr<CardSlots>> CardSlots::open(const Places& places, const MachineSlots& slots, Access access) {
  std::unique_ptr<CardSlots> card(new CardSlots(places, slots.requirements()));
  STEPPE_TRY_VOID(card->mount_sides(access).wrap("the card's slots"));
  using upgrade::tryboot::kSides;
  for (const std::string& path : {card->path_of(kSides[0]), card->path_of(kSides[1]), places.efi}) {
    STEPPE_TRY(fat::MountedDirectory directory, fat::MountedDirectory::open(path, {}));
    card->directories_.push_back(std::move(directory));
  }
  return card;
}

CardSlots::~CardSlots() {
  directories_.clear();
  for (const std::string& path : mounted_) (void)::umount2(path.c_str(), UMOUNT_NOFOLLOW);
}

Result<> CardSlots::mount_sides(Access access) {
  using upgrade::tryboot::kSides;
  STEPPE_TRY(const std::string text,
             kernel::read_host_file(places_.efi + "/" + std::string(upgrade::tryboot::kAutoboot)));
  STEPPE_TRY(const upgrade::tryboot::Autoboot autoboot, upgrade::tryboot::parse_autoboot(text));
  if (!std::ranges::contains(kSides, autoboot.always) || !std::ranges::contains(kSides, autoboot.once))
    return {Code::kInvalid, "autoboot.txt: expected the partitions 2 and 3"};
  STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, kernel::read_mountinfo());
  const auto first = std::ranges::find(mounts, places_.efi, &kernel::MountEntry::target);
  if (first == mounts.end()) return {};
  if (!first->source.ends_with('1')) return {Code::kInvalid, first->source + " is not the card's first partition"};
  (void)::mkdir(places_.sides.c_str(), 0700);
  for (const uint32_t partition : kSides) {
    const std::string device = first->source.substr(0, first->source.size() - 1) + std::to_string(partition);
    const std::string path = path_of(partition);
    (void)::mkdir(path.c_str(), 0700);
    (void)::umount2(path.c_str(), UMOUNT_NOFOLLOW);  // of a process that was killed
    const bool written = access == Access::kChange && partition == autoboot.once;
    if (written) STEPPE_TRY_VOID(repair_partition(device).wrap("check " + device));
    const unsigned long flags = written ? kSideFlags : kSideFlags | MS_RDONLY;
    STEPPE_TRY_VOID(
        kernel::mount_device({device, path, "vfat", flags, "fmask=0177,dmask=0077,errors=remount-ro,tz=UTC"}));
    mounted_.push_back(path);
  }
  return {};
}

bool CardSlots::has_trial(const Places& places) {
  Result<fat::MountedDirectory> first = fat::MountedDirectory::open(places.efi, {});
  return first.ok() && upgrade::read_record(*first).trial.has_value();
}

Result<upgrade::Judged> CardSlots::judge(upgrade::SlotDirectory& side, const std::string& name, uint64_t size) {
  const uint32_t partition = upgrade::tryboot::kSides[&side == &directories_.front() ? 0 : 1];
  return ConfinedJudge(path_of(partition), wanted_).judge(side, name, size);
}

upgrade::tryboot::Store CardSlots::store() {
  static SectionUnpacker unpacker;  // has no state
  return {{&directories_.at(0), &directories_.at(1)}, directories_.at(2), directories_.at(2), *this, unpacker};
}

Result<upgrade::tryboot::Facts> CardSlots::survey() {
  upgrade::tryboot::Store sides = store();
  const upgrade::BootFacts boot = read_boot_facts(places_.efivars, places_.manifest);
  return upgrade::tryboot::survey(sides, upgrade::tryboot::kSides, booted_side(places_), boot.running_section);
}

Result<> CardSlots::carry_out(const upgrade::tryboot::Plan& plan, upgrade::ImageSource* source) {
  using upgrade::tryboot::Act;
  using upgrade::tryboot::ActKind;
  if (std::ranges::contains(plan.acts, ActKind::kDisarm, &Act::kind)) (void)::unlink(places_.reboot_argument.c_str());
  upgrade::tryboot::Store sides = store();
  STEPPE_TRY_VOID(upgrade::tryboot::carry_out(plan, sides, source));
  if (std::ranges::contains(plan.acts, ActKind::kArm, &Act::kind))
    return write_reboot_argument(places_.reboot_argument);
  return {};
}

}  // namespace steppe::esp
