#include "init/machine/node/install_command.h"

#include <sys/mount.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <format>
#include <list>
#include <optional>

#include "init/base/text.h"
#include "init/json/writer.h"
#include "init/machine/applied_document.h"
#include "init/machine/boot_server.h"
#include "init/machine/desktop_text.h"
#include "init/machine/encryption/disk_key.h"
#include "init/machine/encryption/luks.h"
#include "init/machine/hardware/boot_arguments.h"
#include "init/machine/install/blank_disk.h"
#include "init/machine/install/boot_entry.h"
#include "init/machine/install/install.h"
#include "init/machine/install/join_log.h"
#include "init/machine/install/reset.h"
#include "init/machine/layout.h"
#include "init/machine/node/extension_choice.h"
#include "init/machine/node/machine_hardware.h"
#include "init/machine/node/repair_duties.h"
#include "init/machine/restore_order.h"
#include "init/machine/storage/storage.h"
#include "init/sys/fat/mounted_directory.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/block_device.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/extension/files.h"
#include "init/upgrade/grub_slots.h"

namespace steppe::node {
namespace {

constexpr Bytes kMaxConfiguration = Bytes::kib(256);

void say(std::string_view text) {
  // One write a line: PID 1's log takes them from several programs.
  const std::string line = std::format("[INFO] install: {}\n", text);
  (void)!::write(2, line.data(), line.size());
}

void print(const std::string& text) {
  std::fprintf(stdout, "%s\n", text.c_str());
  std::fflush(stdout);
}

enum class Reboot : uint8_t { kNone, kFirmware };  // what it takes to take effect
int answer(const Result<std::string>& done, Reboot reboot = Reboot::kFirmware, const Secret& recovery_key = {}) {
  std::string text;
  json::Writer writer(&text);
  writer.begin_object();
  if (done.ok()) {
    writer.key("Summary"), writer.text(*done);
    if (reboot == Reboot::kFirmware) writer.key("Reboot"), writer.text("firmware");
    if (!recovery_key.empty()) writer.key("RecoveryKey"), writer.text(recovery_key.reveal());
  } else {
    writer.key("Error");
    writer.begin_object();
    writer.key("Code"), writer.text(code_name(done.error().code()));
    writer.key("Message"), writer.text(done.error().message());
    writer.end_object();
  }
  writer.end_object();
  print(text);
  return done.ok() ? 0 : 1;
}

int answer_plainly(const Result<std::string>& done) {
  print(done.ok() ? *done : done.error().message());
  return done.ok() ? 0 : 1;
}

class MachineFiles final : public install::Files {
 public:
  Result<std::vector<kernel::MountEntry>> mounts() override { return kernel::read_mountinfo(); }
  Result<> unmount(const std::string& target) override {
    if (::umount2(target.c_str(), UMOUNT_NOFOLLOW) != 0) return Error::from_errno(errno, "unmount " + target);
    return {};
  }
  Result<> make_directory(const std::string& path) override {
    STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at("/", kernel::Beneath::Links::kFollow));
    return top.make_directories(path.substr(1), 0700);
  }
  Result<std::unique_ptr<upgrade::SlotDirectory>> directory(const std::string& path) override {
    STEPPE_TRY(fat::MountedDirectory opened, fat::MountedDirectory::open(path, {}));
    return std::unique_ptr<upgrade::SlotDirectory>(std::make_unique<fat::MountedDirectory>(std::move(opened)));
  }
};

struct Asked {
  std::string disk;
  bool wipe = false, no_config = false, encrypt = false;
  std::string image, loader, config;
  std::optional<std::string> admitted = {};  // is the document from network boot; the cluster has the extensions
  install::BootPlace boot_place = install::BootPlace::kFirst;
  bool from_rescue = false;  // a person reads the answer, and the machine keeps a join log
};

std::optional<Asked> read_words(const std::vector<std::string>& words) {
  Asked asked;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    std::string* takes = word == "-image" ? &asked.image : word == "-loader" ? &asked.loader : word == "-config" ? &asked.config : nullptr;
    if (takes) {
      if (++i == words.size() || !words[i].starts_with('/')) return std::nullopt;
      *takes = words[i];
    } else if (word == "-wipe") {
      asked.wipe = true;
    } else if (word == "-encrypt") {
      asked.encrypt = true;
    } else if (word == "-network-first") {
      asked.boot_place = install::BootPlace::kBehindNetwork;
    } else if (word == "-from-rescue") {
      asked.from_rescue = true;
    } else if (word == "-no-config") {
      asked.no_config = true;
    } else if (word.starts_with("/dev/") && asked.disk.empty()) {
      asked.disk = word;
    } else {
      return std::nullopt;
    }
  }
  if (asked.disk.empty() || (asked.no_config && !asked.config.empty())) return std::nullopt;
  return asked;
}

struct Image {
  std::string path;
  upgrade::Manifest manifest;
};

// The file on the medium that runs: its manifest is the one that PID 1 kept.
Result<Image> running_image(const esp::Places& places, const upgrade::Digest& section) {
  std::vector<std::string> problems;
  STEPPE_TRY(esp::MachineSlots slots, esp::MachineSlots::open(places, problems).wrap("the image that runs, of which a copy shall be installed, cannot be found: send it along (`steppe machine install -image FILE`)"));
  STEPPE_TRY(const upgrade::Facts facts, slots.survey());
  for (const upgrade::SlotFile& file : facts.files) {
    if (file.manifest && file.section == section) return Image{std::format("{}/{}/{}", places.efi, machine::kImageDirectory, file.name), *file.manifest};
  }
  return Error(Code::kNotFound, std::format("the image that runs is not among the {} files in {}/{}: send it along (`steppe machine install -image FILE`)", facts.files.size(), places.efi, machine::kImageDirectory));
}

Result<std::optional<std::string>> configuration(const Asked& asked, const esp::Places& places) {
  if (asked.no_config) return std::optional<std::string>();
  std::string path = asked.config.empty() ? std::format("{}/config/{}", storage::kStateAt, machine::kInstalledConfigFile) : asked.config;
  if (asked.config.empty() && ::access(path.c_str(), F_OK) != 0) path = std::format("{}/{}", places.efi, machine::kConfigFile);
  const std::string of_partition = std::format("{}/{}", storage::kConfigAt, machine::kConfigFile);
  for (const std::string& other : {path + ".txt", of_partition, of_partition + ".txt"}) {
    if (asked.config.empty() && ::access(path.c_str(), F_OK) != 0) path = other;
  }
  Result<std::string> text = kernel::read_host_file(path, kMaxConfiguration);
  if (text.ok()) return std::optional(machine::from_desktop_editor(*text));
  if (asked.config.empty() && text.error().code() == Code::kNotFound) return std::optional<std::string>();
  return std::move(text).error();
}

Result<install::File> file_of(esp::ImageFile& source) {
  STEPPE_TRY(const upgrade::Digest digest, source.digest());
  return install::File{source.size(), digest, &source};
}

// An installation without them would be a machine that can never use what they hold.
Result<std::vector<esp::ImageFile>> extensions_of(const upgrade::Manifest& manifest, const esp::Places& places) {
  std::vector<esp::ImageFile> out;
  const extension::Chosen chosen = chosen_extensions("/");
  for (const upgrade::Extension& named : manifest.extensions) {
    Result<extension::Found> whole = extension::find_whole(places.extensions, named);
    if (!whole.ok() && !extension::is_chosen(chosen, named.name)) continue;  // The machine fetches it once it is used.

    STEPPE_TRY(const extension::Found found, std::move(whole).wrap("the image needs an extension that this machine has not"));
    STEPPE_TRY(esp::ImageFile file, esp::ImageFile::open(found.path, extension::kMaxFile));
    out.push_back(std::move(file));
  }
  return out;
}

// Adds the snapshot that the set-up page has left. `opened` keeps the files for as long as the request is used.
Result<> add_restore_order(install::Request& request, std::list<esp::ImageFile>& opened) {
  const auto path_of = [](std::string_view name) { return std::format("/run/steppe/applied/{}", name); };
  if (::access(path_of(machine::kRestoreKey).c_str(), F_OK) != 0) return {};

  for (const std::string_view name : {machine::kRestoreSnapshot, machine::kRestoreKey}) {
    STEPPE_TRY(esp::ImageFile source, esp::ImageFile::open(path_of(name)));
    STEPPE_TRY(const install::File file, file_of(opened.emplace_back(std::move(source))));
    request.beside_applied.emplace_back(name, file);
  }
  return {};
}

// Refuses an encrypted installation that would not start as configured, and else seals its key. No disk is touched.
Result<std::string> prepare_encryption(const upgrade::Manifest& running, const upgrade::Manifest& installed, const install::Request& request, const Secret& key) {
  if (!running.unlocks_disks) return Error(Code::kUnsupported, std::format("the running image {}", esp::kCannotUnlock));
  if (!installed.unlocks_disks) return Error(Code::kUnsupported, std::format("the image to install {}", esp::kCannotUnlock));
  hcl::Diagnostics ignored;  // the machine reports a document's faults when it starts
  if (request.configuration && machine::read_machine_config("steppe.hcl", *request.configuration, ignored).disks.system)
    return Error(Code::kInvalid, "steppe.hcl has disks { system }, but would itself lie in the encrypted state of this disk: remove that block");
  return encryption::seal_key(encryption::open_machine_tpm, key);
}

Result<std::string> write_boot_entry(storage::Hardware& hardware, const std::string& disk, const std::string& efivars, std::string_view loader, install::BootPlace place) {
  STEPPE_TRY(const auto blocks, hardware.open(disk, storage::Hardware::Access::kRead));
  STEPPE_TRY(const machine::Gpt table, machine::read_gpt(*blocks));
  const auto esp = std::ranges::find(table.partitions, *machine::parse_guid(machine::kTypeEsp), &machine::Partition::type);
  if (esp == table.partitions.end()) return Error(Code::kNotFound, disk + " has no ESP");
  STEPPE_TRY(const kernel::Beneath variables, kernel::Beneath::at(efivars));

  constexpr unsigned long kFlags = MS_REMOUNT | MS_NOSUID | MS_NODEV | MS_NOEXEC;
  if (::mount(nullptr, efivars.c_str(), nullptr, kFlags, nullptr) != 0) return Error::from_errno(errno, "make the firmware's variables writable");
  Result<std::string> entry = install::add_boot_entry(variables, install::load_option(*esp, loader), place);
  (void)::mount(nullptr, efivars.c_str(), nullptr, kFlags | MS_RDONLY, nullptr);
  return entry;
}

// The end of the summary. A stick is for some other machine, and firmware starts one without an entry.
std::string tell_firmware(storage::Hardware& hardware, const std::string& disk, const std::string& efivars, std::string_view loader, install::BootPlace place) {
  const auto is_stick = [&](const device::Disk& one) { return one.removable && (one.path == disk || std::ranges::contains(one.links, disk)); };
  if (::access(efivars.c_str(), F_OK) != 0 || std::ranges::any_of(hardware.disks().value_or(std::vector<device::Disk>()), is_stick)) return "";

  const Result<std::string> entry = write_boot_entry(hardware, disk, efivars, loader, place);
  if (entry.ok()) return std::format("; the firmware tries it {} ({})", place == install::BootPlace::kBehindNetwork ? "after the network" : "first", *entry);
  return std::format("; choose it in the firmware's boot menu, as no entry was written: {}", entry.error().message());
}

// `key`: of an encrypted installation.
Result<std::string> run_install(const Asked& asked, const Secret& key, StepListener on_step = nullptr) {
  const esp::Places places;
  if (!asked.encrypt && ::access(places.encrypted.c_str(), F_OK) == 0)
    return Error(Code::kDenied, "this machine is encrypted, and the copy would hold its configuration in clear: say -encrypt");
  STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, kernel::lock_file(install::kLock).wrap("one installation at a time"));
  STEPPE_TRY(const esp::RunningImage running, esp::read_running(places.manifest).wrap("what runs here is not known, so this is no machine of an image"));
  std::vector<std::string> problems;
  STEPPE_TRY(const std::optional<verify::FirmwareLists> firmware, esp::read_firmware_lists(places.efivars));
  const verify::Requirements wanted{.keys = esp::read_keys(places.keys, problems), .arch = running.manifest.arch, .security_floor = 0, .firmware = firmware};
  for (const std::string& problem : problems) say(problem);
  const esp::ConfinedJudge sent("", wanted);
  // The loader from the running image needs a signature only for Secure Boot.
  if (!asked.loader.empty() && (!asked.admitted || firmware) && !wanted.keys.trusted.empty()) STEPPE_TRY_VOID(sent.judge_program(asked.loader).wrap("the boot loader"));
  Image image{asked.image, {}};
  if (asked.image.empty()) {
    STEPPE_TRY(image, running_image(places, running.section));
  } else {
    STEPPE_TRY_VOID(sent.require_keys());
    STEPPE_TRY(verify::Fit fit, sent.judge_file(asked.image));
    if (!fit.barred.empty()) return Error(Code::kDenied, "this machine's firmware would not start the image (Secure Boot): " + fit.barred);
    image.manifest = std::move(fit.manifest);
  }
  const std::string_view standard = running.manifest.arch == "arm64" ? machine::kLoaderArm64 : machine::kLoaderX64;
  const std::string loader_path = asked.loader.empty() ? std::format("{}/{}", places.efi, standard) : asked.loader;
  Result<esp::ImageFile> loader = esp::ImageFile::open(loader_path);
  if (!loader.ok()) return std::move(loader).error().wrap("the boot loader, which an image does not hold and which comes from the medium that the machine was started from: name one with -loader");
  STEPPE_TRY(esp::ImageFile source, esp::ImageFile::open(image.path));
  install::Request request{.disk = asked.disk, .wipe = asked.wipe, .version = image.manifest.version, .image = {}, .loader = {}, .extensions = {}, .loader_name = std::string(standard.substr(standard.rfind('/') + 1)),
                           .loader_settings = std::format("{}{}", standard == machine::kLoaderX64 ? machine::kMenuOnKey : machine::kNoMenu, machine::kLoaderSettings), .configuration = {}, .applied = {}};
  STEPPE_TRY(request.image, file_of(source));
  if (!asked.image.empty()) STEPPE_TRY_VOID(esp::check_rules(esp::read_rules(places.keys.back()), request.image.digest, image.manifest));
  STEPPE_TRY(request.loader, file_of(*loader));
  if (asked.admitted) image.manifest.extensions.clear();
  STEPPE_TRY(std::vector<esp::ImageFile> extensions, extensions_of(image.manifest, places));
  for (esp::ImageFile& extension : extensions) {
    STEPPE_TRY(const install::File file, file_of(extension));
    request.extensions.push_back(file);
  }
  if (Result<std::string> settings = kernel::read_host_file(places.efi + "/loader/loader.conf", Bytes::kib(16)); settings.ok()) request.loader_settings = *std::move(settings);
  request.bios_loader = kernel::read_host_file(std::format("{}/{}/{}", places.efi, upgrade::grub::kDirectory, upgrade::grub::kBootCodeFile), Bytes::mib(1)).value_or("");
  if (request.bios_loader.empty()) request.bios_loader = kernel::read_host_file("/usr/share/steppe/loader.bios", Bytes::mib(1)).value_or("");
  STEPPE_TRY(request.configuration, configuration(asked, places));
  request.loader_files = hardware::BootArguments("/").files_for_installation(request.version);
  if (asked.from_rescue) request.loader_files.emplace(install::kJoinLogFile, install::kFirstJoinLog);
  request.applied = asked.admitted;
  if (!asked.no_config && asked.config.empty()) {
    STEPPE_TRY(std::optional<machine::AppliedDocument> applied, machine::read_applied("/"));
    if (applied) request.applied = std::move(applied->text);
  }
  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create());
  std::list<esp::ImageFile> restore_files;
  STEPPE_TRY_VOID(add_restore_order(request, restore_files));
  encryption::Luks volumes(*hardware, key);
  if (asked.encrypt) {
    STEPPE_TRY(request.sealed_key, prepare_encryption(running.manifest, image.manifest, request, key).wrap("the disk cannot be encrypted and was not changed"));
    request.volumes = &volumes;
  }
  MachineFiles files;
  esp::ConfinedJudge judge(std::format("{}/{}", install::kMountedAt, machine::kImageDirectory), wanted);
  STEPPE_TRY_VOID(install::install(*hardware, files, judge, request, [&](std::string_view step) {
    say(step);
    if (on_step != nullptr) on_step(step);
  }));
  // The kernel was told of partitions one by one, as they were needed, and without their names: whoever lists the disks now sees all of them.
  if (const Result<kernel::BlockDevice> disk = kernel::BlockDevice::open(asked.disk, kernel::BlockDevice::Access::kRead); disk.ok()) disk->read_table_again();
  return std::format("{} is installed on {}{}{}: it can be started from there{}", upgrade::slot_file_name({.version = image.manifest.version, .counter = {}}), asked.disk,
                     request.configuration || request.applied ? " with its configuration" : "", asked.encrypt ? ", encrypted" : "",
                     request.bios_loader.empty() && ::access("/sys/firmware/efi", F_OK) != 0 ? ", but under UEFI only: this medium has no boot loader for a BIOS" : "") +
         tell_firmware(*hardware, asked.disk, places.efivars, standard, asked.boot_place);
}

// A slow disk gets as long after the machine's start as one that was booted from.
Result<std::string> await_blank_disk(std::string_view pattern, Bytes least) {
  MachineFiles files;
  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create());
  while (true) {
    Result<std::string> disk = install::find_blank_disk(*hardware, files, pattern, least);
    struct sysinfo system{};
    const bool is_early = ::sysinfo(&system) == 0 && std::chrono::seconds(system.uptime) < storage::kBootDiskLimit;
    if (disk.ok() || !is_early || !hardware->disks_may_come()) return disk;
    hardware->rest(std::chrono::seconds(2));
  }
}

Result<std::string> install_as_admitted(const std::string& directory) {
  const auto path_of = [&](std::string_view name) { return std::format("{}/{}", directory, name); };
  STEPPE_TRY(const std::string choice, kernel::read_host_file(path_of(machine::kAdmittedDisk), Bytes::kib(4)));
  const std::vector<std::string_view> lines = split(choice, '\n');
  STEPPE_TRY(const uint64_t least, parse_uint(lines.front()));

  Asked asked{.boot_place = install::BootPlace::kFirstAndNext};
  STEPPE_TRY(asked.disk, await_blank_disk(lines.back(), Bytes(least)));
  asked.image = path_of(machine::kAdmittedImage);
  asked.loader = "/usr/share/steppe/loader.efi";
  asked.no_config = ::access(path_of(machine::kAdmittedShared).c_str(), F_OK) != 0;
  if (!asked.no_config) asked.config = path_of(machine::kAdmittedShared);
  STEPPE_TRY(asked.admitted, kernel::read_host_file(path_of(machine::kAdmittedInstalled), kMaxConfiguration));
  return run_install(asked, Secret());
}

}  // namespace

int install_command(const std::vector<std::string>& words, StepListener on_step) {
  if (words.size() == 2 && words[0] == "-admitted") return answer_plainly(install_as_admitted(words[1]));

  const std::optional<Asked> asked = read_words(words);
  if (!asked) {
    std::fprintf(stderr, "steppe-node: install: the words are /dev/DISK [-wipe] [-encrypt] [-network-first] [-from-rescue] [-image FILE] [-loader FILE] [-config FILE | -no-config]; files by absolute paths\n");
    return 2;
  }
  if (asked->from_rescue && !asked->encrypt) return answer_plainly(run_install(*asked, Secret()));

  const Secret key = asked->encrypt ? encryption::new_key(io::system_rng()) : Secret();
  return answer(run_install(*asked, key, on_step), Reboot::kFirmware, key);
}

int repair_command() {
  const Result<std::string> marked = order_repair("/", "/run/steppe");
  return answer(marked.ok() ? Result<std::string>("the machine reboots, and repairs " + *marked) : marked, Reboot::kNone);
}

int reset_command(const std::vector<std::string>& words) {
  const bool keep = words == std::vector<std::string>{"-keep-config"}, back = words == std::vector<std::string>{"-cancel"};
  if (!words.empty() && !keep && !back) {
    std::fprintf(stderr, "steppe-node: reset: the one word is -keep-config or -cancel\n");
    return 2;
  }
  Result<std::string> done = [&]() -> Result<std::string> {
    STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create());
    STEPPE_TRY(const std::vector<kernel::MountEntry> mounts, kernel::read_mountinfo());
    STEPPE_TRY(const kernel::Beneath run, kernel::Beneath::at(install::kAskedBelow));
    if (back) {
      STEPPE_TRY(const std::string kept, install::take_back_reset(*hardware, mounts));
      (void)run.remove_tree(install::kAsked);
      return std::format("{} stay{} as they are", kept, kept.contains(" and ") ? "" : "s");
    }
    const Result<kernel::Beneath> state = kernel::Beneath::at(storage::kStateAt);
    const install::Keep least = state.ok() ? install::least_to_keep(*state) : install::Keep::kNothing;
    STEPPE_TRY(const std::string names, install::mark_for_reset(*hardware, mounts, keep ? install::Keep::kConfiguration : least));
    const std::string wanted = std::format("{} new{}", names, keep ? " and keeps the configuration" : "");
    // For `machine info` alone: the marks are what counts, and an error here would say that nothing happens.
    (void)run.write(install::kAsked, as_bytes(wanted), 0600);
    return std::format("the next start makes {}; until then everything is as it was", wanted);
  }();
  return answer(done, back ? Reboot::kNone : Reboot::kFirmware);
}

}  // namespace steppe::node
