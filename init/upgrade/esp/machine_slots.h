#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "init/control/reboot_argument.h"
#include "init/sys/fat/mounted_directory.h"
#include "init/sys/fat/volume.h"
#include "init/upgrade/esp/boot_facts.h"
#include "init/upgrade/esp/confined_judge.h"
#include "init/upgrade/extension/choice.h"
#include "init/upgrade/extension/files.h"
#include "init/upgrade/extension/states.h"
#include "init/upgrade/plan.h"

namespace steppe::esp {

// The processor of the machine that runs, as manifests name it.
#if defined(__aarch64__)
inline constexpr const char* kArch = "arm64";
#else
inline constexpr const char* kArch = "x86-64";
#endif

// Where this machine has what its slots are made of.
struct Places {
  std::string efi = "/efi";                                 // the mounted ESP
  std::string manifest = "/run/steppe/manifest";            // of the running image, kept by PID 1
  std::string efivars = "/sys/firmware/efi/efivars";
  std::vector<std::string> keys = {"/usr/share/steppe/keys", "/run/steppe/keys"};
  std::string lock = "/run/steppe/slots.lock";
  std::string extension_states = extension::kStatesFile;    // how those of the running image are
  std::vector<std::string> extensions = extension::kDirectories;  // where those of the next one must be
  std::string extension_keys = "/usr/share/steppe/extension-keys";  // by which they may be signed beside `keys`
  std::string firmware = "/usr/share/steppe/firmware";      // what the running image brings for firmware and boot loader (firmware_update.h)
  std::string command_line = "/proc/cmdline";               // in place of efivars under a BIOS
  std::string sides = "/run/steppe/card";                   // a Raspberry Pi's are mounted below it (card_slots.h)
  std::string reboot_argument = control::kRebootArgument;
  std::string encrypted = "/run/steppe/encrypted";          // is there if state and data are
  std::string xfs_data = "/run/steppe/xfs-data";            // is there if the data partition has XFS
  std::function<extension::Chosen()> chosen_extensions = [] { return extension::Chosen(); };  // reads the configuration
};

// The partition of a Raspberry Pi's card that the kernel was loaded from; nullopt on every other machine.
std::optional<uint32_t> booted_side(const Places& places);
// fat::Volume::repair() of a partition that is not mounted.
Result<> repair_partition(const std::string& device);

// Follows "the image" where Manifest::unlocks_disks is needed and not set.
inline constexpr std::string_view kCannotUnlock =
    "cannot unlock an encrypted disk: it needs cryptsetup, the modules dm_crypt and xts, and a TPM driver (build it with -var encryption=on)";

// Whether names alone say that recover() has something to do: two for one version, a leftover, an empty image, one whose trial
// failed, or none to start but one that was set aside. Pure, and cheap: images are not read.
bool needs_recovery(const std::vector<upgrade::DirectoryEntry>& entries);
// The name of the running image when it is on trial: with a counter, and not set aside. A loader that could count has taken a try off. Pure.
std::optional<std::string> running_trial(const std::vector<upgrade::DirectoryEntry>& entries, std::string_view running_version);

// Takes one of two names for an image away: unmounts the ESP, which only works while nothing uses it, changes the directory on
// the device, and mounts it again as it was. After an error that says so the ESP is not mounted any more.
Result<> forget_unmounted(const std::string& efi, const std::string& name);

// Puts a boot loader, all of whose bytes are given, in the place of the one that firmware starts from this ESP. At every moment, power cuts
// included, one of the two stands there whole. Needs the ESP unused, as forget_unmounted() does. The old one stays beside it, as kOldLoader.
inline constexpr const char* kOldLoader = "STEPPE.OLD";
Result<> replace_loader(const std::string& efi, const std::string& name, std::string_view bytes);

// The slots of the machine that runs. Holds their lock while it lives: kUnavailable when another process has it. Blocking.
class MachineSlots {
 public:
  // What a power cut left on the ESP of files that were being written is put in order. Needs /efi unused, as at a start.
  static Result<fat::Volume::Repaired> repair_esp(const Places& places);
  // kNotFound: no ESP is mounted, so this machine has no slots (started over the network, or from a medium without).
  static Result<MachineSlots> open(const Places& places, std::vector<std::string>& problems);

  Result<std::vector<upgrade::DirectoryEntry>> names() { return images_->list(); }
  // Reads every image through. First, before judge_new(): it tells whether db is what decides here.
  Result<upgrade::Facts> survey();
  Result<> carry_out(const upgrade::Plan& plan, upgrade::ImageSource* source);
  // Moves the starts that GRUB has counted into the image's name (init/upgrade/grub_slots.h), and counts this one for U-Boot. First at a start.
  // Returns what UBootTrial::count_start() does.
  Result<std::optional<std::string>> take_over_count();
  // Whether an image was ever found good, refused or turned back on this disk. Reads no image.
  bool has_record() { return upgrade::read_record(*images_).generation > 0; }
  // The file, judged as an image that this machine may start, and that its firmware does. kDenied without keys.
  Result<upgrade::Candidate> judge_new(const std::string& path, uint64_t security_floor) const;
  // kDenied for what the machine's configuration refuses by its digest, or for its security version, and for what could not unlock its disk; an error, too, where it cannot be known what its
  // firmware starts.
  Result<> check_told(const upgrade::Digest& digest, const upgrade::Manifest& manifest) const;
  verify::Requirements requirements() const { return {.keys = keys_, .arch = kArch}; }

 private:
  MachineSlots(Places places, kernel::Fd lock) : places_(std::move(places)), lock_(std::move(lock)) {}

  Places places_;
  kernel::Fd lock_;
  std::unique_ptr<fat::MountedDirectory> images_;  // the record lies there, too
  verify::MachineKeys keys_;
  Result<ImageRules> told_{ImageRules{}};
  Result<std::optional<verify::FirmwareLists>> firmware_{std::optional<verify::FirmwareLists>()};
  std::unique_ptr<ConfinedJudge> judge_;
};

// An image file to stage from.
class ImageFile final : public upgrade::ImageSource {
 public:
  static Result<ImageFile> open(const std::string& path, uint64_t most = upgrade::kMaxImage);
  Result<size_t> read(uint64_t offset, ByteSpan into) override;
  uint64_t size() const { return size_; }
  Result<upgrade::Digest> digest();

 private:
  ImageFile(kernel::Fd file, uint64_t size) : file_(std::move(file)), size_(size) {}
  kernel::Fd file_;
  uint64_t size_;
};

}  // namespace steppe::esp
