#include "agent/cli/machine/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {

const Spec kOrigins{"origins", kSwitch, "print the settings of all sources and profiles, each with its origin"};
namespace {

const Spec kColdStart{"cold", kSwitch, "power it off instead, and have its clock's alarm switch it on a minute later"};

std::vector<Spec> install_flags() {
  return {
      {"config", kText, "with -join or -create: a steppe.hcl with the network (default: this system's)"},
      {"create", kSwitch, "in a rescue system: install this computer as the first machine of a new cluster"},
      {"encrypt", kSwitch, "encrypt state and data with a key sealed in the TPM, and print the recovery key"},
      {"image", kText, "the image to send (default: the running one); with -join or -create, an .img.xz or .raw"},
      {"join", kText, "in a rescue system: install this computer with this join token; - reads it from standard input"},
      {"key", kText, "with -join or -create: the certificate by which the image must be signed"},
      kLoader,
      {"name", kText, "with -join or -create: the machine's name (default: from its MAC address)"},
      {"network-first", kSwitch, "keep the firmware's network boot ahead of the disk, for a provider's rescue system"},
      {"no-reboot", kSwitch, "with -join or -create: stay in the rescue system"},
      kWipe,
      {"yes", kSwitch, "do not ask about volumes"},
  };
}

std::vector<Command> machine_rows() {
  return {
      {"machine", "", "the machine itself, where the whole operating system is Steppe"},
      {"machine bless", "", "the image on trial is good: keep it", {}, machine_bless},
      {"machine config", "", "the machine's configuration: the document that was applied to it"},
      {"machine config apply",
       "<path>",
       "replace it; says what counts at once and what needs a reboot",
       {kJson, {"deadline", kText, "the previous one returns unless this works by then (default 4m; 0: never)"}},
       machine_config_apply},
      {"machine config get", "", "print it, without its secrets", {kJson, kOrigins}, machine_config_get},
      {"machine disks", "", "list disks and partitions, with their wear and temperature", {kJson}, machine_disks},
      {"machine dmesg", "", "print the kernel's log", {kJson, kTail}, machine_dmesg},
      {"machine extension", "", "drivers, firmware and files that images need beside what they hold"},
      {"machine extension add",
       "<path or URL>",
       "send an extension's file to the machine, for the image that will need it",
       {kSha256},
       machine_extension_add},
      {"machine extension list", "", "list them, and which image needs which", {kJson}, machine_extension_list},
      {"machine extension remove",
       "<extension>",
       "remove one that no image needs, by name or digest",
       {},
       machine_extension_remove},
      {"machine forgive", "<digest>", "an image whose trial failed may be staged again", {}, machine_forgive},
      {"machine info", "", "show image, kernel, memory and state", {kJson}, machine_info},
      {"machine install", "<disk>", "copy an image onto a disk of the machine, or of this rented server",
       install_flags(), machine_install},
      {"machine kexec", "", "start an image without firmware: refused, and why", {kReason}, machine_kexec},
      {"machine logs",
       "",
       "print the log of the machine's services",
       {kJson, kTail, {"f", kSwitch, "go on with what is written"}},
       machine_logs},
      {"machine mounts", "", "list mounted file systems", {kJson}, machine_mounts},
      {"machine poweroff", "", "power the machine off, in order", {kReason}, machine_poweroff},
      {"machine processes", "", "list processes", {kJson}, machine_processes},
      {"machine reboot", "", "reboot the machine, in order", {kReason, kColdStart}, machine_reboot},
      {"machine report",
       "[path]",
       "write a file about the hardware, without secrets, for a bug report",
       {},
       machine_report},
      {"machine revert", "", "go back from the running image to the one before", {}, machine_revert},
      {"machine services", "", "list what PID 1 keeps running", {kJson}, machine_services},
      {"machine slots", "", "list the images on the machine's disk", {kJson}, machine_slots},
      {"machine stage",
       "<path or URL>",
       "put a signed image into a slot: the next start tries it",
       {kDowngrade, kSha256},
       machine_stage},
      {"machine try", "<version>", "try an image at the next start that lies in a slot", {kDowngrade}, machine_try},
      {"machine wipe",
       "",
       "factory reset: the next start makes state and data new",
       {kKeepConfig, {"cancel", kSwitch, "take it back, until then"}, {"yes", kSwitch, "do not ask"}},
       machine_wipe},
  };
}

std::vector<Command> machine_configure_rows() {
  return {
      {"machine configure",
       "<address> <path>",
       "tell a machine that waits for its configuration what it is to be",
       {{"code", kText, "the code on its console (default: asks)"},
        {"pin", kText, "its key, as the console shows it (default: asks whether it is that one)"}},
       machine_configure},
  };
}

std::vector<Command> machine_repair_rows() {
  return {
      {"machine debug",
       "[command] [args...]",
       "open a root shell on the machine, from its task root",
       {{"i", kSwitch, "pass standard input (default true)"},
        {"t", kSwitch, "use a terminal (default: when there is one)"}},
       machine_debug},
      {"machine repair",
       "",
       "reboot, make a full repair of state and data, and say what was lost",
       {{"detach", kSwitch, "do not wait for the result"}, {"yes", kSwitch, "do not ask"}},
       machine_repair},
      {"machine time",
       "",
       "show the clock and how well it is kept",
       {kJson, {"set", kText, "set it to an RFC 3339 time, or with `now` to this computer's"}},
       machine_time},
  };
}

std::vector<Command> machine_validate_rows() {
  return {
      {"machine validate", "<path>", "check a machine's configuration as a node does", {}, machine_validate},
  };
}

}  // namespace

void add_machine_commands(std::vector<Command>& all) {
  add_rows(all, machine_rows());
  add_rows(all, machine_configure_rows());
  add_rows(all, machine_repair_rows());
  add_rows(all, machine_validate_rows());
}

}  // namespace steppe::cli
