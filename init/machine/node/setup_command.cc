#include "init/machine/node/setup_command.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <format>

#include "init/base/text.h"
#include "init/control/ask.h"
#include "init/json/writer.h"
#include "init/machine/install/disk_contents.h"
#include "init/machine/install/plan.h"
#include "init/machine/node/configure.h"
#include "init/machine/node/extension_choice.h"
#include "init/machine/node/install_command.h"
#include "init/machine/node/machine_hardware.h"
#include "init/machine/node/machine_status.h"
#include "init/machine/storage/disk_facts.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/machine_slots.h"

namespace steppe::node {
namespace {

// Labels and models come from the devices, and may be any bytes.
void put_text(json::Writer& out, std::string_view key, std::string_view text) {
  out.key(key);
  out.text(to_utf8(text));
}

void put_flag(json::Writer& out, std::string_view key, bool value) {
  out.key(key);
  out.boolean(value);
}

void describe_content(json::Writer& out, std::string_view label, std::string_view kind, uint64_t bytes) {
  out.begin_object();
  put_text(out, "Label", label);
  put_text(out, "Kind", kind);
  out.key("Size");
  out.unsigned_integer(bytes);
  out.end_object();
}

void describe_contents(json::Writer& out, storage::Hardware& hardware, const machine::DiskFacts& facts) {
  std::vector<install::DiskContent> contents;
  if (const auto blocks = hardware.open(facts.device, storage::Hardware::Access::kRead); blocks.ok())
    contents = install::list_contents(**blocks).value_or(contents);
  if (contents.empty() && !facts.content.empty() && facts.content != "dos")
    contents.push_back({facts.content, "", facts.bytes});

  out.begin_array();
  for (const install::DiskContent& one : contents) describe_content(out, one.label, one.kind, one.bytes);
  out.end_array();
}

void describe_disk(json::Writer& out, storage::Hardware& hardware, const device::Disk& disk) {
  const machine::DiskFacts facts = storage::facts_of(hardware, disk, hardware.booted_partition());
  const std::string name = disk.path.substr(disk.path.rfind('/') + 1);
  const std::string model =
      kernel::read_host_file(std::format("/sys/block/{}/device/model", name), Bytes::kib(4)).value_or("");
  const install::Target target{.facts = facts, .read_only = disk.read_only};
  const Result<> usable = install::check_target(target, true, {});

  out.begin_object();
  put_text(out, "Name", name);
  put_text(out, "Model", trim(model));
  put_text(out, "Unusable", usable.ok() ? "" : usable.error().message());
  put_flag(out, "Booted", facts.booted);
  put_flag(out, "Blank", install::check_target(target, false, {}).ok());
  out.key("Size");
  out.unsigned_integer(facts.bytes);

  out.key("Contents");
  describe_contents(out, hardware, facts);
  out.end_object();
}

void describe_cards(json::Writer& out) {
  out.begin_array();
  for (const device::NetworkCard& card : device::network_cards()) {
    out.begin_object();
    put_text(out, "Name", card.name);
    put_text(out, "MAC", card.address);
    out.end_object();
  }
  out.end_array();
}

void describe_extensions(json::Writer& out, const upgrade::Manifest& manifest) {
  const std::set<std::string> suggested = suggested_extensions("/");
  std::set<std::string> names = suggested;
  for (const upgrade::Extension& extension : manifest.extensions) names.insert(extension.name);
  // `nvidia` brings the flavour that the GPUs need.
  for (const std::string_view flavour : {extension::kNvidiaOpen, extension::kNvidiaClosed})
    names.erase(std::string(flavour));

  out.begin_array();
  for (const std::string& name : names) {
    out.begin_object();
    put_text(out, "Name", name);
    out.key("Size");
    const auto in_image = std::ranges::find(manifest.extensions, name, &upgrade::Extension::name);
    out.unsigned_integer(in_image == manifest.extensions.end() ? 0 : in_image->size);
    put_flag(out, "Suggested", suggested.contains(name));
    put_flag(out, "Available", std::ranges::contains(manifest.extensions, name, &upgrade::Extension::name));
    out.end_object();
  }
  out.end_array();
}

Result<std::string> describe_hardware() {
  STEPPE_TRY(const esp::RunningImage running, esp::read_running(esp::Places().manifest));
  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create());
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware->disks());

  std::string text;
  json::Writer out(&text);
  out.begin_object();
  put_text(out, "Name", own_name(read_facts("/")));
  put_text(out, "InstalledOn", kernel::read_host_file(std::format("/run/steppe/{}", kInstalledDiskFile)).value_or(""));
  put_flag(out, "CanEncrypt", running.manifest.unlocks_disks && ::access("/dev/tpmrm0", F_OK) == 0);

  out.key("Disks");
  out.begin_array();
  for (const device::Disk& disk : disks) describe_disk(out, *hardware, disk);
  out.end_array();

  out.key("Cards");
  describe_cards(out);
  out.key("Extensions");
  describe_extensions(out, running.manifest);
  out.end_object();
  return text;
}

Result<std::string> reboot_after_setup() {
  const control::Request reboot{.verb = control::Verb::kEnd,
                                .ending = control::Ending::kReboot,
                                .reason = std::string_view("the machine was set up")};
  STEPPE_TRY_VOID(control::ask(reboot, std::chrono::seconds(5)));
  return "{}";
}

void print_setup_answer(const Result<std::string>& answer) {
  std::string text = answer.value_or("");
  if (!answer.ok()) {
    json::Writer out(&text);
    out.begin_object();
    out.key("Error");
    out.begin_object();
    put_text(out, "Message", answer.error().message());
    out.end_object();
    out.end_object();
  }

  std::puts(text.c_str());
  std::fflush(stdout);
}

void print_setup_step(std::string_view step) {
  std::puts(std::format("step {}", step).c_str());
  std::fflush(stdout);
}

// The caller reads the network, so it may name no image, loader or other file.
bool is_plain_install(const std::vector<std::string_view>& words) {
  const auto is_option = [](std::string_view word) { return word == "-wipe" || word == "-encrypt"; };
  return words.size() >= 2 && words[0] == "install" && !words[1].contains('/') &&
         std::all_of(words.begin() + 2, words.end(), is_option);
}

}  // namespace

int setup_command() {
  std::array<char, 256> line{};
  while (std::fgets(line.data(), line.size(), stdin) != nullptr) {
    const std::string_view request = trim(line.data());
    const std::vector<std::string_view> words = split(request, ' ');

    if (is_plain_install(words)) {
      std::vector<std::string> arguments(words.begin() + 1, words.end());
      arguments[0].insert(0, "/dev/");
      (void)install_command(arguments, print_setup_step);  // prints its answer
    } else if (request == "hardware") {
      print_setup_answer(describe_hardware());
    } else if (request == "reboot") {
      print_setup_answer(reboot_after_setup());
    } else {
      print_setup_answer(Error(Code::kInvalid, "expected hardware, install or reboot"));
    }
  }
  return 0;
}

}  // namespace steppe::node
