#include "init/machine/hardware/boot_arguments.h"

#include <unistd.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/boot/module_arguments.h"
#include "init/boot/serial_consoles.h"
#include "init/machine/config_trial.h"
#include "init/machine/kernel_arguments.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/esp/uboot_variables.h"

namespace steppe::hardware {

std::string failed_arguments(const machine::BootSettings& wanted) {
  std::vector<std::string> parts, names;
  for (const auto& [name, bytes] : wanted.overlays) names.push_back(name);
  if (!wanted.words.empty()) parts.push_back(std::format("the kernel arguments \"{}\"", join(wanted.words, " ")));
  if (!names.empty()) parts.push_back("the overlays " + join(names, ", "));

  if (parts.empty())
    return "the machine did not come up without its former kernel arguments and overlays, or lost power meanwhile";
  return std::format("the machine did not come up with {}, or lost power meanwhile", join(parts, " and "));
}

arguments::Words BootArguments::words_in(const char* path) const {
  return arguments::words_of(kernel::read_host_file(root_ + path).value_or(""));
}

Result<BootArguments::Disk> BootArguments::open() const {
  const Error no_disk(
      Code::kUnsupported,
      "a machine that starts from the network or a disc takes no kernel arguments: install it, or build "
      "them into its image");
  Result<kernel::Beneath> esp = kernel::Beneath::at(root_ + "efi");
  if (!esp.ok()) return no_disk;

  const std::string line = kernel::read_host_file(root_ + "proc/cmdline").value_or("");
  const bool is_card = !machine::argument_named(line, "boot_side").empty();
  if (!esp->stat(is_card ? "autoboot.txt" : "EFI/Linux").ok()) return no_disk;

  ArgumentFiles files(*std::move(esp));
  if (std::ranges::contains(arguments::words_of(line), arguments::kScriptMarker))
    return Disk{Loader::kScript, std::move(files)};
  if (!is_card && ::access((root_ + "sys/firmware/efi").c_str(), F_OK) == 0)
    return Disk{Loader::kSystemdBoot, std::move(files)};

  if (machine::argument_named(line, "boot_partition").empty()) return no_disk;
  return Error(Code::kUnsupported,
               "this disk's boot loader is too old to take kernel arguments, and no upgrade replaces it: write or "
               "install the disk anew");
}

// Whoever changes the slots may unmount the ESP. The agent holds the lock for moments when it lists them.
Result<kernel::Fd> BootArguments::lock() const {
  constexpr int kAttempts = 300;
  constexpr useconds_t kPauseMicroseconds = 100'000;
  for (int attempt = 1;; ++attempt) {
    Result<kernel::Fd> held = kernel::lock_file(root_ + "run/steppe/slots.lock");
    if (held.ok() || held.error().code() != Code::kUnavailable || attempt == kAttempts)
      return std::move(held).wrap("lock the slots");
    ::usleep(kPauseMicroseconds);
  }
}

arguments::Words BootArguments::words_for(const machine::BootSettings& wanted) const {
  if (!std::ranges::contains(words_in("proc/cmdline"), arguments::kOverlayMarker)) return wanted.words;
  return arguments::with_overlays(wanted.words, machine::overlay_files(wanted.overlays).id);
}

// The kept add-ons count as signatures too: the builder has signed those of the medium, and no document has them.
Result<ArgumentSet> BootArguments::set_of(const machine::BootSettings& wanted, const ArgumentFiles& files) const {
  std::vector<std::string> candidates = wanted.signatures;
  std::ranges::move(files.kept().add_ons, std::back_inserter(candidates));

  STEPPE_TRY(const auto firmware, esp::read_firmware_lists(root_ + "sys/firmware/efi/efivars"));
  STEPPE_TRY(auto add_ons, arguments::choose_add_ons(wanted.words, esp::kArch, candidates, firmware));

  ArgumentSet set{words_for(wanted), std::move(add_ons)};
  if (set.words != wanted.words) set.overlay_files = machine::overlay_files(wanted.overlays).by_name;
  return set;
}

// The command line also has words of the image, the loader and a hypervisor, so only ours are compared.
bool BootArguments::runs(const arguments::Words& words, const ArgumentFiles& files) const {
  const arguments::Words line = words_in("proc/cmdline"), of_image = words_in("run/steppe/cmdline.default");
  const auto is_left_over = [&](const std::string& word) {
    return std::ranges::contains(line, word) && !std::ranges::contains(words, word) &&
           !std::ranges::contains(of_image, word);
  };
  return std::ranges::includes(line, words) && std::ranges::none_of(files.kept().words, is_left_over) &&
         std::ranges::none_of(files.tried().value_or(arguments::EnvFile()).words, is_left_over);
}

bool BootArguments::has_failed(const arguments::Words& words, const ArgumentFiles& files) const {
  const std::optional<arguments::EnvFile> tried = files.tried();
  return tried && tried->words == words && tried->armed != machine::boot_id(root_) && !runs(words, files);
}

// Leaves only the kept arguments on the ESP, with new signatures if there are any. Returns whether that was a change.
Result<bool> BootArguments::restore(const machine::BootSettings& wanted, const ArgumentFiles& files) const {
  ArgumentSet kept = files.kept();
  if (kept.words == words_for(wanted)) kept = set_of(wanted, files).value_or(kept);

  STEPPE_TRY_VOID(files.disarm());
  return files.keep(kept);
}

Result<> BootArguments::arm(const machine::BootSettings& wanted, const Disk& disk) const {
  STEPPE_TRY(const ArgumentSet set, set_of(wanted, disk.files));
  if (disk.loader == Loader::kScript) return disk.files.arm_script(set, machine::boot_id(root_));

  using Firmware = ArgumentFiles::Firmware;
  const bool is_uboot = esp::uboot_takes_requests(root_ + "efi", root_ + "sys/firmware/efi/efivars");
  return disk.files.arm_entry(set, machine::boot_id(root_), is_uboot ? Firmware::kUBoot : Firmware::kCounts);
}

Result<> BootArguments::check(const machine::BootSettings& wanted) const {
  if (const Result<Disk> disk = open(); disk.ok() && !wanted.words.empty())
    STEPPE_TRY_VOID(set_of(wanted, disk->files));
  return {};
}

Result<> BootArguments::before_reboot(const machine::BootSettings& wanted) const {
  if (const Result<Disk> disk = open(); !disk.ok() || (wanted.empty() && !disk->files.in_use())) return {};
  STEPPE_TRY([[maybe_unused]] const kernel::Fd held, lock());
  STEPPE_TRY(const Disk disk, open());

  STEPPE_TRY_VOID(restore(wanted, disk.files));
  if (words_for(wanted) == disk.files.kept().words || has_failed(words_for(wanted), disk.files)) return {};
  return arm(wanted, disk);
}

Result<BootArguments::Verdict> BootArguments::at_start(const machine::BootSettings& wanted) const {
  if (const Result<Disk> disk = open(); !disk.ok() || (wanted.empty() && !disk->files.in_use()))
    return Verdict::kNothing;
  STEPPE_TRY([[maybe_unused]] const kernel::Fd held, lock());
  STEPPE_TRY(const Disk disk, open());

  const bool running = runs(words_for(wanted), disk.files);
  STEPPE_TRY(const bool corrected, restore(wanted, disk.files));
  if (words_for(wanted) == disk.files.kept().words) {
    const bool after_trial = disk.files.tried().has_value();
    STEPPE_TRY_VOID(disk.files.forget_tried());
    return !running && (corrected || after_trial) ? Verdict::kReboot : Verdict::kNothing;
  }

  if (running) return Verdict::kOnTrial;
  if (has_failed(words_for(wanted), disk.files)) return Verdict::kFailed;
  STEPPE_TRY_VOID(arm(wanted, disk));
  return Verdict::kReboot;
}

bool BootArguments::is_on_trial(const machine::BootSettings& wanted) const {
  const Result<Disk> disk = open();
  return disk.ok() && words_for(wanted) != disk->files.kept().words && runs(words_for(wanted), disk->files);
}

Result<> BootArguments::keep(const machine::BootSettings& wanted) const {
  STEPPE_TRY([[maybe_unused]] const kernel::Fd held, lock());
  STEPPE_TRY(const Disk disk, open());
  STEPPE_TRY(const ArgumentSet set, set_of(wanted, disk.files));

  STEPPE_TRY_VOID(disk.files.keep(set));
  return disk.files.forget_tried();
}

std::string BootArguments::refused_word(const arguments::Words& words) const {
  const std::string overlay = arguments::value_among(words_in("proc/cmdline"), arguments::kFailedOverlay);
  if (!overlay.empty() && !arguments::value_among(words, arguments::kChosenOverlays).empty()) {
    return std::format(
        "overlay {}: U-Boot cannot apply it, and so has left out all overlays of that start. The board's device "
        "tree may lack one of its labels",
        overlay);
  }

  for (const std::string& word : words) {
    const std::string module = word.substr(0, word.find_first_of(".="));
    const std::string note = std::format("{}{}/{}", root_, boot::kRefusedArguments.substr(1), module);
    if (::access(note.c_str(), F_OK) == 0)
      return std::format("module {}: it refuses \"{}\", and runs without", module,
                         trim(kernel::read_host_file(note).value_or("")));
  }
  return "";
}

std::string BootArguments::refusal(const machine::BootSettings& wanted) const {
  const Result<Disk> disk = open();
  if (!disk.ok()) return "";

  arguments::Words fresh;
  std::ranges::set_difference(words_for(wanted), disk->files.kept().words, std::back_inserter(fresh));
  return refused_word(fresh);
}

std::string BootArguments::argument_problem(const machine::BootSettings& wanted) const {
  const Result<Disk> disk = open();
  if (!disk.ok()) return std::ranges::includes(words_in("proc/cmdline"), wanted.words) ? "" : disk.error().message();
  if (const Result<> signed_well = check(wanted); !signed_well.ok()) return signed_well.error().message();
  if (has_failed(words_for(wanted), disk->files))
    return failed_arguments(wanted) + ", which are not tried again until they are applied anew";
  return refused_word(words_for(wanted));
}

std::string BootArguments::card_problem(const machine::BootSettings& wanted) const {
  const arguments::Words line = words_in("proc/cmdline");
  if (std::ranges::contains(line, arguments::kOverlayMarker)) return "";
  if (machine::argument_named(join(line, " "), "boot_side").empty())
    return wanted.overlays.empty() ? "" : "overlays are not applied: only a Raspberry Pi's SD card takes them";

  if (wanted.overlays.empty() && !std::ranges::contains(wanted.words, boot::kScreenOnlyArgument)) return "";
  return "this SD card's U-Boot takes no overlays, and serial input can stop it. No upgrade replaces it: write a new "
         "SD card";
}

std::vector<std::string> BootArguments::problems(const machine::BootSettings& wanted) const {
  std::vector<std::string> all;
  for (const std::string& problem : {argument_problem(wanted), card_problem(wanted)}) {
    if (!problem.empty()) all.push_back("boot: " + problem);
  }
  return all;
}

arguments::LoaderFiles BootArguments::files_for_installation(std::string_view version) const {
  const Result<Disk> disk = open();
  if (!disk.ok()) return {};

  const ArgumentSet set = disk->files.kept();
  return arguments::files_for_new_disk(set.words, set.add_ons, version);
}

}  // namespace steppe::hardware
