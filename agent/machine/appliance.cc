#include "agent/machine/appliance.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/machine/failed_start.h"
#include "agent/machine/needed_drivers.h"
#include "agent/machine/untried_image.h"
#include "agent/os/images/fit.h"
#include "agent/schema/machine.pb.h"
#include "init/base/text.h"
#include "init/machine/boot_server.h"
#include "init/machine/hardware/cards.h"
#include "init/machine/kept_profile.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/device/pci.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/extension/files.h"

namespace steppe::machine_api {
namespace {

constexpr size_t kMostDevicesTold = 256, kMostCardsTold = 32;

// What a board without DMI calls itself stands in its device tree, with a zero at the end.
void describe_hardware(const std::string& root, schema::MachineHardware& hardware) {
  const auto text_of = [&](const char* path) {
    const std::string text = kernel::read_host_file(root + path, Bytes::kib(1)).value_or("");
    return to_utf8(trim(std::string_view(text).substr(0, text.find('\0'))));
  };
  hardware.set_vendor(text_of("/sys/class/dmi/id/sys_vendor"));
  hardware.set_product(text_of("/sys/class/dmi/id/product_name"));
  hardware.set_board(text_of("/sys/class/dmi/id/board_name"));
  hardware.set_firmware(text_of("/sys/class/dmi/id/bios_version"));
  if (hardware.product().empty()) hardware.set_product(text_of("/sys/firmware/devicetree/base/model"));
  std::set<std::string> devices;
  for (const device::PciDevice& one : device::enumerate_pci().value_or(std::vector<device::PciDevice>())) {
    if (devices.size() < kMostDevicesTold) devices.insert(std::format("{:04x}:{:04x}", one.vendor_id, one.device_id));
  }
  hardware.mutable_pci()->Assign(devices.begin(), devices.end());
}

void describe_start(const std::string& root, schema::MachineReport& report) {
  report.set_diskless(machine::state_is_in_memory(root + "/"));
  std::set<std::string> macs;
  for (const device::NetworkCard& card : device::network_cards(root + "/")) {
    if (card.origin != device::NetworkCard::Origin::kMadeUp && macs.size() < kMostCardsTold) macs.insert(card.address);
  }

  if (report.has_slots() && !report.diskless()) {
    report.mutable_installed_macs()->Assign(macs.begin(), macs.end());
    const std::string by = kernel::read_host_file(root + "/run/steppe/bypassed-disk", Bytes(64)).value_or("");
    report.set_bypassed_disk_by(by.empty() && report.digest().empty() ? "medium" : by);  // A BIOS does not say.
  }

  const std::string admitted =
      std::format("{}/run/steppe/{}/{}", root, machine::kAdmittedDirectory, machine::kAdmittedMachine);
  if (report.diskless() && !report.has_slots() && kernel::read_host_file(admitted, Bytes::kib(64)).ok())
    report.mutable_boot_macs()->Assign(macs.begin(), macs.end());
}

// Whose images it takes, and which its configuration refuses all the same.
void describe_trust(const std::string& root, schema::MachineReportRequest& into) {
  std::vector<std::string> directories = esp::Places().keys, unread;
  for (std::string& directory : directories) directory.insert(0, root);
  schema::MachineReport& report = *into.mutable_report();
  for (std::string& der : esp::read_keys(directories, unread).trusted) {
    report.add_keys(hex(upgrade::sha256(as_bytes(der))));
    into.add_certificates(std::move(der));
  }
  const esp::ImageRules rules = esp::read_rules(directories.back()).value_or(esp::ImageRules());
  for (const upgrade::Digest& digest : rules.refused) report.add_refused(hex(digest));
  report.set_security_floor(std::max(report.security_floor(), rules.security_floor));
}

void describe_slots(const schema::MachineSlotsReply& slots, const std::string& untried, schema::MachineReport& report) {
  report.set_has_slots(!slots.slots().empty());
  report.set_security_floor(slots.security_floor());
  for (const std::string& digest : slots.refused()) {
    if (digest == untried) report.set_untried(digest);
    else report.add_refused(digest);
  }
  for (const schema::MachineSlot& slot : slots.slots()) {
    if (!slot.digest().empty()) report.add_images(slot.digest());
    if (slot.next()) report.set_next(slot.digest());
    if (!slot.running()) continue;
    report.set_digest(slot.digest());
    report.set_slot(slot.file());
  }
}

// Returns the digests of those that are here by their names, the running image's first.
std::map<std::string, std::vector<std::string>> describe_extensions(const schema::MachineSlotsReply& slots,
                                                                    schema::MachineReport& report) {
  schema::ExtensionUse& use = *report.mutable_extension_use();
  use.set_all(!slots.chooses_extensions());
  *use.mutable_chosen() = slots.chosen_extensions();

  std::map<std::string, std::vector<std::string>> kept;
  for (const schema::MachineExtension& one : slots.extensions()) {
    const bool offered = std::ranges::contains(one.needed_by(), std::string_view("running"));
    if (offered && !std::ranges::contains(use.offered(), one.name())) use.add_offered(one.name());
    if (offered && one.file().empty()) use.add_absent(one.name());
    if (one.file().empty() || one.digest().empty() || one.state() == "damaged") continue;

    report.add_extensions(one.digest());
    std::vector<std::string>& digests = kept[one.name()];
    digests.insert(offered ? digests.begin() : digests.end(), one.digest());
  }
  return kept;
}

// No image on the machine needs it, and one needs another extension of its name.
bool is_superseded(const schema::MachineExtension& old, const schema::MachineSlotsReply& slots) {
  const auto replaces = [&](const auto& other) { return other.name() == old.name() && !other.needed_by().empty(); };
  return old.needed_by().empty() && old.file().starts_with("/state/") &&
         std::ranges::any_of(slots.extensions(), replaces);
}

}  // namespace

io::Task<endpoint::Outcome<>> Appliance::look(schema::MachineReportRequest& into, std::stop_token stop) {
  schema::MachineInfoReply info;
  STEPPE_CO_TRY_VOID(co_await api_.info(info));
  schema::MachineSlotsReply slots;
  if (staged_slots_) {
    slots = *std::exchange(staged_slots_, std::nullopt);
  } else {
    const endpoint::Outcome<> listed = co_await api_.slots(std::move(stop), slots);
    if (!listed.ok() && listed.error().code() != Code::kNotFound) co_return listed;
  }

  schema::MachineReport& report = *into.mutable_report();
  report.set_version(info.version());
  report.set_arch(esp::kArch);
  report.set_boot_id(info.boot_id());
  report.set_trial(info.trial());
  report.set_crash(info.crash());
  report.set_crash_time(info.crash_time());
  const std::string untried =
      co_await io::run_blocking(api_.loop_, [this] { return untried_image(api_.options_.directory); });
  describe_slots(slots, untried, report);
  kept_extensions_ = describe_extensions(slots, report);
  auto work = [&into, &root = api_.options_.root] {
    describe_hardware(root, *into.mutable_report()->mutable_hardware());
    describe_trust(root, into);
    describe_start(root, *into.mutable_report());
    describe_needed_drivers(root + "/", *into.mutable_report());
    for (const hardware::Card& card : hardware::list_cards(root + "/")) {
      if (card.wired) into.mutable_report()->add_wake_macs(card.mac);
    }
    return true;
  };
  (void)co_await io::run_blocking(api_.loop_, work);
  co_return endpoint::Outcome<>();
}

io::Task<bool> Appliance::on_trial() {
  const Result<control::Reply> state = co_await api_.ask({.verb = control::Verb::kState});
  co_return !state.ok() || state->trial;
}

io::Task<std::string> Appliance::failed_start() {
  auto work = [&root = api_.options_.root] { return read_failed_start(root); };
  co_return co_await io::run_blocking(api_.loop_, work);
}

io::Task<endpoint::Outcome<>> Appliance::write_ahead(const schema::Lease& lease, std::stop_token stop) {
  auto work = [&] { return downloads_.find(images::Downloads::Kind::kImage, lease.digest()); };
  STEPPE_CO_TRY(const std::string path, co_await io::run_blocking(api_.loop_, work));
  std::vector<std::string> words{"stage", path, lease.is_proven() ? "-ahead-replacing" : "-ahead"};
  if (lease.downgrade()) words.emplace_back("-downgrade");

  schema::MachineSlotsChangeReply reply;
  co_return co_await api_.change(std::move(words), std::move(stop), reply);
}

io::Task<endpoint::Outcome<>> Appliance::stage(const schema::Lease& lease, std::stop_token stop) {
  auto work = [&] { return downloads_.find(images::Downloads::Kind::kImage, lease.digest()); };
  STEPPE_CO_TRY(const std::string path, co_await io::run_blocking(api_.loop_, work));
  std::vector<std::string> words{"stage", path};
  if (lease.downgrade()) words.emplace_back("-downgrade");
  schema::MachineSlotsChangeReply reply;

  const std::string& directory = api_.options_.directory;
  const std::string untried = co_await io::run_blocking(api_.loop_, [&] { return untried_image(directory); });
  // This fails if it was forgiven already. Any other failure shows when it is staged.
  if (untried == lease.digest()) (void)co_await api_.change({"forgive", untried}, stop, reply);
  STEPPE_CO_TRY_VOID(co_await api_.change(std::move(words), stop, reply));
  (void)co_await io::run_blocking(api_.loop_, [&] { return set_untried_image(directory, ""); });

  // Replaced extensions would fill the state partition. One that stays does not fail the upgrade.
  schema::MachineSlotsReply slots;
  const endpoint::Outcome<> listed = co_await api_.slots(stop, slots);
  if (listed.ok()) staged_slots_ = slots;
  for (const schema::MachineExtension& one : slots.extensions()) {
    if (!is_superseded(one, slots)) continue;
    staged_slots_.reset();
    (void)co_await api_.change({"remove", one.digest()}, stop, reply);
  }
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<std::vector<Replaceable::Extension>>> Appliance::extensions_of(std::string image) {
  auto work = [&]() -> endpoint::Outcome<std::vector<Extension>> {
    std::vector<upgrade::Extension> named;
    if (image.empty()) {
      const Result<esp::RunningImage> running = esp::read_running(api_.options_.root + esp::Places().manifest);
      if (running.ok()) named = running->manifest.extensions;
    } else {
      STEPPE_TRY(const std::string path, downloads_.find(images::Downloads::Kind::kImage, image));
      // What is wrong with the image is said when it is staged.
      named = images::extensions_of_file(path, esp::kArch).value_or(std::vector<upgrade::Extension>());
    }
    std::vector<Extension> out;
    out.reserve(named.size());
    for (const upgrade::Extension& one : named)
      out.push_back({one.name, hex(one.digest), one.size, kept_extensions_[one.name]});
    return out;
  };
  co_return co_await io::run_blocking(api_.loop_, work);
}

io::Task<endpoint::Outcome<>> Appliance::rebuild(delta::Paths paths, Bytes size, std::stop_token stop) {
  std::vector<std::string> words{"slots", "rebuild", paths.base, paths.delta, paths.target, std::to_string(size.count)};
  STEPPE_CO_TRY_VOID(co_await api_.node_.run(std::move(words), std::move(stop)));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Appliance::keep_extension(std::string path, std::stop_token stop) {
  std::vector<std::string> words{"stage", std::move(path)};
  schema::MachineSlotsChangeReply reply;
  co_return co_await api_.change(std::move(words), std::move(stop), reply);
}

std::string Appliance::extension_file(const std::string& digest) const {
  return std::format("{}/{}.ext", extension::kDirectories.front(), digest);
}

io::Task<endpoint::Outcome<>> Appliance::mount_extensions(std::stop_token stop) {
  std::vector<std::string> words{"extensions"};
  STEPPE_CO_TRY_VOID(co_await api_.node_.run(std::move(words), std::move(stop)));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Appliance::revert(std::stop_token stop) {
  schema::MachineSlotsChangeReply reply;
  co_return co_await api_.change({"revert"}, std::move(stop), reply);
}

io::Task<void> Appliance::excuse(std::string digest) {
  (void)co_await io::run_blocking(api_.loop_, [&] { return set_untried_image(api_.options_.directory, digest); });
}

// A machine service that does not run reads the settings when it starts.
io::Task<void> Appliance::settings_changed() {
  api_.witness().document_applied();
  const Result<> told = co_await api_.tell_machine_service();
  if (!told.ok()) api_.logger_.warn("the machine service was not told of new settings", {{"error", told.error()}});
}

io::Task<endpoint::Outcome<>> Appliance::reboot(std::string why) {
  co_await api_.arrange_next_start();
  const Result<control::Reply> done =
      co_await api_.ask({.verb = control::Verb::kEnd, .ending = control::Ending::kReboot, .reason = why});
  if (!done.ok()) co_return endpoint::rpc_error(done.error().message());
  api_.logger_.info("the machine goes down", {{"reason", why}});
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::machine_api
