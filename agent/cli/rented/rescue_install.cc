#include "agent/cli/rented/rescue_install.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/rented/carried_network.h"
#include "agent/cli/rented/image_root.h"
#include "agent/cluster/enrollment/server_api.h"
#include "agent/config/load.h"
#include "agent/config/setup/setup_document.h"
#include "init/base/ids.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/machine/install/blank_disk.h"
#include "init/machine/install/disk_contents.h"
#include "init/machine/install/join_log.h"
#include "init/machine/machine_config.h"
#include "init/machine/storage/device_reader.h"
#include "init/sys/device/block_use.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/health/sysfs.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/grub_slots.h"

namespace steppe::rented {
namespace {

using cli::Context;
using cli::Flags;

constexpr std::string_view kOwnFlags[] = {"join", "create", "key", "name", "config", "no-reboot"};

// All that has been checked before the disk is written to.
struct Installation {
  std::string disk;  // is the kernel's name, such as "sda"
  CarriedNetwork network;
  schema::SetupRequest setup;
  std::string region = "global";
  Secret first_token;  // of a new cluster
};

Result<> check_flags(const Flags& flags) {
  const auto wrong = [](std::string text) { return Error(Code::kInvalid, std::move(text)); };
  if (flags.given("join") == flags.on("create")) return wrong("Give either -join TOKEN or -create");
  if (flags.text("image").empty() || flags.text("key").empty())
    return wrong("Give the disk image with -image, and the certificate of its signer with -key");

  for (const char* name : {"node", "encrypt", "loader"}) {
    if (flags.given(name)) return wrong(std::format("-{} does not go with -join or -create, which install here", name));
  }
  return {};
}

// Empty for a blank disk.
Result<std::string> describe_contents(const std::string& path) {
  STEPPE_TRY(storage::DeviceReader reader, storage::DeviceReader::open(path));
  STEPPE_TRY(const std::vector<install::DiskContent> contents, install::list_contents(reader));

  std::vector<std::string> parts;
  parts.reserve(contents.size());
  for (const install::DiskContent& one : contents) {
    parts.push_back(std::format("{}{} of {}", one.kind.empty() ? "a partition" : one.kind,
                                one.label.empty() ? "" : std::format(" \"{}\"", one.label), cli::size_text(one.bytes)));
  }
  if (!parts.empty()) return cli::printable(join(parts, ", "));

  STEPPE_TRY(const bool is_blank, install::holds_only_zeros(reader));
  return is_blank ? "" : "data of an unknown kind";
}

std::string describe_disk(const device::BlockUse& disk, const std::string& contents) {
  const std::string model(trim(disk.model + " " + disk.serial));
  return std::format("/dev/{} ({}{}) {}", disk.name, model.empty() ? "" : cli::printable(model) + ", ",
                     cli::size_text(disk.bytes), contents.empty() ? "is blank" : "holds " + contents);
}

std::vector<std::string> describe_disks_except(const std::string& name) {
  std::vector<std::string> lines;
  for (const device::Disk& disk : device::enumerate_disks().value_or(std::vector<device::Disk>())) {
    const Result<device::BlockUse> use = device::block_use(disk.name);
    if (use.ok() && disk.name != name)
      lines.push_back(describe_disk(*use, describe_contents(disk.path).value_or("what cannot be read")));
  }
  return lines;
}

Result<std::string> check_disk(Context& context, const Flags& flags) {
  if (flags.words().size() != 1)
    return Error(Code::kInvalid, "name one disk, after the flags:\n" + join(describe_disks_except(""), "\n"));

  const std::string& path = flags.words().front();
  STEPPE_TRY(std::string name, device::block_name(path));
  STEPPE_TRY(const device::BlockUse disk, device::block_use(name));
  if (!disk.disk.empty()) return Error(Code::kInvalid, std::format("{} is a partition of /dev/{}", path, disk.disk));

  STEPPE_TRY(const std::string contents, describe_contents(path));
  context.ui().line("Disk:     " + describe_disk(disk, contents));
  if (!disk.uses.empty())
    return Error(Code::kUnavailable, join(disk.uses, "; ") + ": end that with umount, swapoff, vgchange or mdadm");
  if (!contents.empty() && !flags.on("wipe"))
    return Error(Code::kExists, std::format("{} is not blank: -wipe erases all of it", path));
  return name;
}

Result<CarriedNetwork> check_network(Context& context, const Flags& flags) {
  CarriedNetwork network;
  if (flags.given("config")) {
    STEPPE_TRY(network.document, cli::read_source_file(flags.text("config"), Bytes(machine::kMaxConfigBytes)));
    for (const device::NetworkCard& card : device::network_cards()) {
      if (health::sysfs::text(std::format("/sys/class/net/{}/carrier", card.name)) == "1")
        network.cards.push_back(card.name);
    }
  } else {
    STEPPE_TRY(const LiveNetwork live, read_live_network());
    STEPPE_TRY(network, carry_network(live));
  }

  STEPPE_TRY(
      const machine::MachineConfig parsed,
      machine::validate_machine_config(flags.text("config", "steppe.hcl"), network.document, config::check_text));
  if (parsed.given != std::set{machine::Section::kNetwork})
    return Error(Code::kInvalid, "the file of -config must have a network block, and no other");

  context.ui().line("Network:  " + (flags.given("config") ? flags.text("config") : "as follows\n" + network.document));
  for (const std::string& warning : network.warnings) context.ui().warn(std::format("Warning: {}.", warning));
  return network;
}

// A machine without a name has this one too.
std::string default_name() {
  const std::vector<std::string> addresses = device::identifying_addresses(device::network_cards());
  std::string name = addresses.empty() ? "steppe" : "steppe-" + addresses.front();
  std::erase(name, ':');
  return name;
}

io::Task<Result<>> check_cluster(Context& context, const Flags& flags, Installation& planned) {
  planned.setup.set_name(flags.text("name", default_name()));
  if (flags.on("create")) {
    planned.first_token = Secret(Uuid::random(context.rng()).text());
    context.ui().line(std::format("Cluster:  {} creates a new one", planned.setup.name()));
    co_return Result<>();
  }

  std::string text = flags.text("join");
  if (text == "-") {
    STEPPE_CO_TRY(text, cli::read_input_file("-", Bytes::kib(16), cli::Input::kText));
  }
  STEPPE_CO_TRY(const machine::JoinToken token, machine::JoinToken::parse(bare_token(text)));

  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  Result<std::string> region = co_await api.check(token);
  STEPPE_CO_TRY(planned.region, std::move(region).wrap("the join token"));
  planned.setup.set_join_token(token.text());
  context.ui().line(std::format("Cluster:  {} joins as a {}", planned.setup.name(), token.role));
  co_return Result<>();
}

Result<> require_none(const std::vector<DrivenDevice>& lacking, const std::string& device) {
  if (lacking.empty()) return {};
  return {Code::kUnsupported, std::format("the image has no driver for {}, which here uses {} ({}): build one with it",
                                          device, lacking.front().driver, lacking.front().modalias)};
}

// The extensions are on the disk, so the disk's drivers cannot be among them.
Result<> check_drivers(ImageRoot& image, Installation& planned) {
  STEPPE_TRY(const boot::ModuleIndex modules, image.modules());
  const std::vector<DrivenDevice> of_disk = devices_behind("/sys/class/block/" + planned.disk);
  STEPPE_TRY_VOID(require_none(without_driver(of_disk, modules), "the disk " + planned.disk));

  for (const std::string& card : planned.network.cards) {
    std::vector<DrivenDevice> lacking = without_driver(devices_behind("/sys/class/net/" + card), modules);
    STEPPE_TRY(const std::vector<std::string> extensions, image.add_extensions_for(lacking));
    STEPPE_TRY_VOID(require_none(lacking, "the network card " + card));

    for (const std::string& name : extensions) {
      if (!std::ranges::contains(planned.setup.extensions(), name)) planned.setup.add_extensions(name);
    }
  }
  return {};
}

Result<> check_firmware(const ImageRoot& image, const std::string& disk) {
  if (::access("/sys/firmware/efi", F_OK) == 0) return {};
  if (!image.has_bios_loader()) return {Code::kUnsupported, "the image has no boot loader for this computer's BIOS"};

  STEPPE_TRY(const storage::DeviceReader reader, storage::DeviceReader::open("/dev/" + disk));
  if (reader.block_bytes() == upgrade::grub::kSector) return {};
  return {Code::kUnsupported, "this computer's BIOS starts only disks with sectors of 512 bytes"};
}

io::Task<Result<ImageRoot>> check_all(Context& context, const Flags& flags, Installation& planned) {
  if (::geteuid() != 0) co_return Error(Code::kDenied, "it takes root");
  STEPPE_CO_TRY(planned.disk, check_disk(context, flags));
  STEPPE_CO_TRY(planned.network, check_network(context, flags));
  STEPPE_CO_TRY_VOID(co_await check_cluster(context, flags, planned));
  STEPPE_CO_TRY_VOID(config::setup_document(planned.setup, planned.region, planned.first_token));

  STEPPE_CO_TRY(const std::string certificate,
                cli::read_input_file(flags.text("key"), Bytes::kib(64), cli::Input::kBytes));
  STEPPE_CO_TRY(ImageRoot image, ImageRoot::open(flags.text("image"), certificate));
  context.ui().line(std::format("Image:    {}, signed by {}", image.manifest().version, image.signer()));
  STEPPE_CO_TRY_VOID(check_drivers(image, planned));
  for (const std::string& name : planned.setup.extensions())
    context.ui().line(std::format("Drivers:  also those of the extension {}", name));
  STEPPE_CO_TRY_VOID(check_firmware(image, planned.disk));
  co_return image;
}

io::Task<Result<>> write_disk(Context& context, const Flags& flags, const Installation& planned, ImageRoot& image) {
  STEPPE_CO_TRY(const std::string document, config::setup_document(planned.setup, planned.region, planned.first_token));

  // Without this lock, udev removes and adds the partitions after each write (systemd.io/BLOCK_DEVICE_LOCKING).
  const std::string path = "/dev/" + planned.disk;
  STEPPE_CO_TRY(const kernel::Fd disk, kernel::open_host(path, O_RDONLY));
  if (::flock(disk.get(), LOCK_EX) != 0) co_return Error::from_errno(errno, "lock " + path);

  // The provider's rescue system comes by network boot, and is the only way back into the server.
  std::vector<std::string> words{path, "-from-rescue", "-network-first"};
  if (flags.on("wipe")) words.emplace_back("-wipe");

  (void)std::fflush(nullptr);
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const auto installer, image.start_installer(*processes, {planned.network.document, document}, words));
  STEPPE_CO_TRY(const io::ExitStatus status, co_await installer->wait({}));
  if (!status.ok()) co_return Error(Code::kIo, "the image's installer has failed");
  co_return Result<>();
}

void print_next_steps(Context& context, const Installation& planned) {
  for (const std::string& other : describe_disks_except(planned.disk)) context.ui().line("Unchanged: " + other);
  if (!planned.first_token.empty()) {
    context.ui().line(
        "The web UI will be at https://ADDRESS:4646. Save the administrator's token, which is shown once:");
    context.ui().line(std::format("\n    {}\n", planned.first_token.reveal()));
  }
  context.ui().line(std::format("If the machine does not join, start the rescue system and read {} on partition 1.",
                                install::kJoinLogFile));
}

// The system's own program also ends its services and closes the SSH session.
io::Task<Result<>> reboot_computer(Context& context) {
  context.ui().line("Rebooting.");
  (void)std::fflush(nullptr);

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const auto child, processes->spawn({"/sbin/reboot", {}, {}, {{1, 1}, {2, 2}}}));
  STEPPE_CO_TRY(const io::ExitStatus status, co_await child->wait({}));
  if (status.code != 0) co_return Error(Code::kIo, "/sbin/reboot has failed");
  co_return Result<>();
}

}  // namespace

bool installs_this_computer(const Flags& flags) {
  return std::ranges::any_of(kOwnFlags, [&](std::string_view name) { return flags.given(name); });
}

io::Task<int> install_this_computer(Context& context, const Flags& flags) {
  if (const Result<> usable = check_flags(flags); !usable.ok())
    co_return cli::misused(context, usable.error().message());

  Installation planned;
  Result<ImageRoot> image = co_await check_all(context, flags, planned);
  if (!image.ok()) co_return cli::fail(context, "checking the installation (no disk was changed)", image.error());

  const Result<> written = co_await write_disk(context, flags, planned, *image);
  if (!written.ok()) co_return cli::fail(context, "installing", written.error());
  print_next_steps(context, planned);
  if (flags.on("no-reboot")) co_return 0;

  const Result<> rebooted = co_await reboot_computer(context);
  co_return rebooted.ok() ? 0 : cli::fail(context, "rebooting the installed computer", rebooted.error());
}

}  // namespace steppe::rented
