#include "init/machine/node/storage_command.h"

#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <format>

#include "init/base/text.h"
#include "init/boot/kernel_log.h"
#include "init/boot/random_seed.h"
#include "init/control/ask.h"
#include "init/io/epoll_loop.h"
#include "init/machine/encryption/luks.h"
#include "init/machine/encryption/unlock.h"
#include "init/machine/host/kernel_tuning.h"
#include "init/machine/install/disk_contents.h"
#include "init/machine/install/install.h"
#include "init/machine/install/reset.h"
#include "init/machine/node/admission.h"
#include "init/machine/node/configure.h"
#include "init/machine/node/console.h"
#include "init/machine/node/image_rules.h"
#include "init/machine/node/machine_hardware.h"
#include "init/machine/node/machine_status.h"
#include "init/machine/node/parent_lines.h"
#include "init/machine/node/repair_duties.h"
#include "init/machine/node/secret_prompt.h"
#include "init/machine/node/stderr_sink.h"
#include "init/machine/storage/kept.h"
#include "init/machine/storage/metadata_volume.h"
#include "init/machine/storage/storage.h"
#include "init/sys/device/unbound_controllers.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/file_system.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/manifest.h"

namespace steppe::node {
namespace {

// Since the last line that was typed. Less than what PID 1 gives the step.
constexpr Duration kRecoveryKeyLimit = std::chrono::minutes(5);

storage::XfsSupport xfs_support(const kernel::Beneath& run) {
  const std::string section = run.read("manifest", Bytes{upgrade::kMaxManifest}).value_or("");
  const Result<upgrade::Manifest> manifest = upgrade::decode_manifest(as_bytes(section));
  return manifest.ok() && manifest->mounts_xfs ? storage::XfsSupport::kPresent : storage::XfsSupport::kLacking;
}

// They name the partition that was booted from. Here, not with PID 1's own mounts: the driver is a module in most kernels, and to list the
// variables asks the firmware for each, which may hang. Read-only: a careless write can brick firmware.
void mount_firmware_variables(const std::string& root, const storage::Speech& speech) {
  const std::string at = root + "sys/firmware/efi/efivars";
  if (::access((root + "sys/firmware/efi").c_str(), F_OK) != 0) return;
  const Result<> mounted = kernel::mount_device({"efivarfs", at, "efivarfs", MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_RDONLY, ""});
  if (!mounted.ok()) speech.wrong("what this machine was booted from is not known: " + mounted.error().message());
}

void finish_reset(storage::Hardware& hardware, const std::string& state, const storage::Speech& speech) {
  Result<bool> reset = [&]() -> Result<bool> {
    STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(storage::kStateAt));
    return install::empty_marked_state(hardware, state, root);
  }();
  if (!reset.ok()) speech.wrong("the factory reset is not done: " + reset.error().message());
  else if (*reset) speech.say(std::format("{} is as new but for what a reset keeps", storage::kStateAt));
}

void take_up_state(const std::string& root, const kernel::Beneath& run, const storage::Place& place, const storage::Speech& speech) {
  Result<kernel::Beneath> state = kernel::Beneath::at(storage::kStateAt), crashes = kernel::Beneath::at(root + "sys/fs/pstore");
  if (!state.ok() && !place.device.empty()) speech.wrong(state.error().message());
  if (!state.ok()) return;
  Result<std::string> boot = kernel::read_host_file(root + "proc/sys/kernel/random/boot_id");
  const storage::KeptPlaces places{.state = *state, .run = run, .crashes = crashes.ok() ? &*crashes : nullptr, .machine = boot::machine_mark(), .boot = boot.ok() ? std::string(trim(*boot)) : ""};
  (place.device.empty() ? storage::take_up_crashes : storage::take_up)(places, io::system_clock(), boot::kernel_pool(), speech);
}

std::vector<machine::Setting> settings_of(const std::string& root) {
  std::vector<std::string> unread;
  return configure(read_sources(root, unread)).settings;
}

// Where read_sources() finds it.
Result<> keep_user_data(storage::Hardware& hardware, const kernel::Beneath& run, const std::string& root, const storage::Speech& speech) {
  const bool promised = std::ranges::contains(settings_of(root), machine::Setting{"metadata", std::string(storage::kMetadataWord)});
  const std::optional<std::string> text = storage::find_user_data(hardware, promised ? storage::kMetadataLimit : Duration(0), speech);
  if (!text) return {};
  STEPPE_TRY_VOID(run.make_directories("metadata", 0700));
  if (const std::optional<std::string> network = storage::find_network_config(hardware, speech))
    STEPPE_TRY_VOID(run.write("metadata/network-config", as_bytes(*network), 0600));
  return run.write("metadata/user-data", as_bytes(*text), 0600);
}

Result<Secret> disk_key(storage::Hardware& hardware, const std::string& root, const std::string& state, const storage::Speech& speech) {
  SecretPrompt prompt(console_devices(root));
  const auto read_line = [&] {
    ParentLines::tell("EXTEND_TIMEOUT_USEC=480000000");
    std::optional<Secret> line = prompt.read_line(io::system_clock(), kRecoveryKeyLimit);
    ParentLines::tell("EXTEND_TIMEOUT_USEC=480000000");
    return line;
  };
  return encryption::unlock(hardware, {storage::kEspAt, encryption::open_machine_tpm, read_line}, state, speech);
}

// A locked machine must not go on as a new one. Its TPM may answer after a reboot, and an image on trial loses a try.
void reboot_locked(const storage::Speech& speech) {
  const control::Request reboot{.verb = control::Verb::kEnd, .ending = control::Ending::kReboot, .reason = std::string_view("the disk is locked")};
  if (const Result<control::Reply> told = control::ask(reboot, std::chrono::seconds(5)); !told.ok()) speech.wrong("the machine does not reboot: " + told.error().message());
}

// A configured machine on a fixed disk may have an old installation beside it, which is no mistake.
void note_installed_disk(storage::Hardware& hardware, const kernel::Beneath& run, const std::string& esp,
                         const machine::MachineConfig& config) {
  if (machine::names_machine(config) && !install::is_on_stick(hardware, esp)) return;

  const std::string disk = install::find_other_installation(hardware, esp);
  if (!disk.empty()) (void)run.write(kInstalledDiskFile, as_bytes(disk), 0644);
}

// For the agent's report: the firmware has started something else than the image on the machine's own disk.
void note_bypassed_disk(storage::Hardware& hardware, const kernel::Beneath& run, const std::string& root, const storage::Outcome& outcome) {
  if (outcome.esp.device.empty() || !hardware.booted_partition().empty()) return;

  machine::StartVariables variables = start_variables(root);
  variables.secure_boot.clear();
  const std::string line = kernel::read_host_file(root + "proc/cmdline").value_or("");
  const bool by_ipxe = machine::argument_named(line, "netboot").starts_with("http://");

  const bool by_network = by_ipxe || machine::started_by(variables) != machine::Started::kOtherwise;
  const std::string_view by = by_network ? "network" : "medium";
  if (by_network || !variables.boot_option.empty()) (void)run.write("bypassed-disk", as_bytes(by), 0644);
}

// Whether a disk with an installation has come since the first run, which found none.
bool has_late_disk(storage::Hardware& hardware, const std::string& run_directory) {
  const std::string before = kernel::read_host_file(run_directory + "/storage").value_or("");
  const bool found_none = before.contains("\nesp - ") && repair::own_partitions(before).empty();
  return found_none && hardware.booted_partition().empty() && !install::find_other_installation(hardware, "").empty();
}

Result<> prepare_first_run(const kernel::Beneath& run, const std::string& root, const log::Logger& logger, boot::KernelLog& console, const storage::Speech& speech) {
  STEPPE_TRY_VOID(run.write("storage.begun", {}, 0600));
  STEPPE_TRY_VOID(run.make_directories("config", 0700));
  mount_firmware_variables(root, speech);
  for (const std::string& controller : device::unbound_controllers(root)) {
    logger.warn("no driver", {{"for", controller}});
    console.status("devices: the image has no driver for the " + controller);
  }
  return {};
}

enum class StorageRun : uint8_t { kFirst, kLate };

Result<> run(const std::string& run_directory, const std::string& root, StorageRun when) {
  STEPPE_TRY(kernel::Beneath top, kernel::Beneath::at("/", kernel::Beneath::Links::kFollow));
  STEPPE_TRY_VOID(top.make_directories(run_directory.substr(1), 0711));
  STEPPE_TRY(kernel::Beneath directory, kernel::Beneath::at(run_directory));
  boot::KernelLog console;
  console.open();
  const log::Logger logger(std::make_shared<StderrSink>(), &io::system_clock(), log::Level::kInfo);
  const storage::Speech speech{
      .say = [&](std::string_view text) { logger.info(text, {}), console.status(std::format("storage: {}", text)); },
      .wrong = [&](std::string_view text) { logger.warn(text, {}), console.status(std::format("storage: {}", text)); },
  };
  STEPPE_TRY(std::unique_ptr<MachineHardware> hardware, MachineHardware::create(root));
  kernel::Fd no_installation;
  if (when == StorageRun::kLate) {
    if (!has_late_disk(*hardware, run_directory) || std::ranges::contains(settings_of(root), "diskless", &machine::Setting::name)) return {};
    STEPPE_TRY(no_installation, kernel::lock_file(install::kLock));
    speech.say("this machine's disk has come late");
  } else if (directory.stat("storage.begun").ok()) {
    speech.wrong("it did not end well the first time and is not tried again before the next boot");
    return {};
  } else {
    STEPPE_TRY_VOID(prepare_first_run(directory, root, logger, console, speech));
  }
  // Who is chosen stands in what is there before the network; mistakes in it are said by `steppe-node machine`, which reads it all.
  auto wanted = [&] {
    std::vector<std::string> unread;
    return configure(read_sources(root, unread)).config.disks;
  };
  // An image may have it among its own arguments, and goes onto a disk with them.
  const bool diskless = hardware->booted_partition().empty() && std::ranges::contains(settings_of(root), "diskless", &machine::Setting::name);
  std::optional<encryption::Luks> volumes;
  const storage::Unlocking unlocking{.has_sealed_key = [] { return encryption::has_sealed_key(storage::kEspAt); },
                                     .unlock = [&](const std::string& state) -> Result<storage::EncryptedVolumes*> {
                                       STEPPE_TRY(Secret key, disk_key(*hardware, root, state, speech));
                                       return &volumes.emplace(*hardware, std::move(key));
                                     }};
  const auto take_state = [&](const std::string& state) { finish_reset(*hardware, state, speech); };
  const storage::Outcome outcome = diskless ? storage::leave_alone("steppe.diskless says so", speech)
                                            : storage::set_up(*hardware, wanted, take_state, speech, unlocking, xfs_support(directory), std::bind_front(recover_names, root));
  report_repairs(root, outcome.repairs, speech);
  note_bypassed_disk(*hardware, directory, root, outcome);
  if (outcome.encrypted) STEPPE_TRY_VOID(directory.write("encrypted", {}, 0644));
  if (outcome.data_is_xfs) STEPPE_TRY_VOID(directory.write("xfs-data", {}, 0644));
  if (outcome.locked) {
    reboot_locked(speech);
    return directory.write("storage.missing", as_bytes(outcome.state.why), 0600);
  }
  if (outcome.boot_disk_missing) STEPPE_TRY_VOID(directory.write("storage.missing", as_bytes(outcome.esp.why), 0600));
  STEPPE_TRY_VOID(keep_user_data(*hardware, directory, root, speech));
  take_up_state(root, directory, outcome.state, speech);
  // The slots are looked at next: by the keys that the document on /state names, too.
  std::vector<std::string> unread;
  const machine::MachineConfig config = configure(read_sources(root, unread)).config;
  if (!diskless) note_installed_disk(*hardware, directory, outcome.esp.device, config);
  // The drivers of extensions load before the machine service starts.
  if (Result<> kept = host::keep_module_parameters(directory, config.kernel); !kept.ok()) speech.wrong("the modules' parameters: " + kept.error().message());
  if (Result<> kept = keep_image_rules(directory, config); !kept.ok()) speech.wrong("whose images this machine takes: " + kept.error().message());
  return directory.write("storage", as_bytes(storage::describe(outcome)), 0644);
}

}  // namespace

int storage_command(const std::vector<std::string>& words) {
  std::string run_directory = "/run/steppe", root = "/";
  const bool late = !words.empty() && words.front() == "-late";
  for (size_t i = late ? 1 : 0; i < words.size(); i += 2) {
    const bool known = words[i] == "-run" || words[i] == "-root";
    if (!known || i + 1 == words.size() || !words[i + 1].starts_with('/')) {
      std::fprintf(stderr, "steppe-node: storage: \"%s\": there are -run DIR and -root DIR, absolute paths\n", words[i].c_str());
      return 2;
    }
    (words[i] == "-run" ? run_directory : root) = words[i + 1];
  }
  if (!root.ends_with('/')) root += '/';
  if (Result<> done = run(run_directory, root, late ? StorageRun::kLate : StorageRun::kFirst); !done.ok()) {
    std::fprintf(stderr, "steppe-node: storage: %s\n", done.error().message().c_str());
    return 1;
  }
  return 0;
}

}  // namespace steppe::node
