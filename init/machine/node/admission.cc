#include "init/machine/node/admission.h"

#include <algorithm>
#include <chrono>
#include <format>

#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/machine/network/program_output.h"
#include "init/machine/node/configure.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

constexpr std::string_view kGlobalVariables = "8be4df61-93ca-11d2-aa0d-00e098032b8c";
constexpr std::string_view kLoaderVariables = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f";  // systemd's
constexpr Duration kAskAnew = std::chrono::seconds(30);  // after the child has failed
constexpr Duration kInstallLimit = std::chrono::minutes(10);
constexpr size_t kLongestLine = 4096;
constexpr size_t kMostAddressesAsked = 8;  // The servers take no more.

std::string text_or_nothing(const std::string& path) {
  Result<std::string> text = kernel::read_host_file(path, Bytes::kib(16));
  return text.ok() ? *std::move(text) : std::string();
}

std::string firmware_variable(const std::string& root, std::string_view name,
                              std::string_view vendor = kGlobalVariables) {
  return text_or_nothing(std::format("{}sys/firmware/efi/efivars/{}-{}", root, name, vendor));
}

io::SpawnOptions child_of(const Admission& admission) {
  const machine::MachineFacts facts = read_facts(admission.root);
  const std::string model = text_or_nothing(admission.root + "sys/class/dmi/id/product_name");

  // The addresses that identify the machine come first. The others may still be on the list of allowed machines.
  std::vector<std::string> macs = device::identifying_addresses(device::network_cards(admission.root));
  const size_t naming = std::min(macs.size(), kMostAddressesAsked);
  for (const std::string& mac : facts.macs) {
    if (!std::ranges::contains(macs, mac)) macs.push_back(mac);
  }
  macs.resize(std::min(macs.size(), kMostAddressesAsked));

  io::SpawnOptions options;
  options.program = admission.program;
  options.arguments = {"ask-admission",
                       std::format("{}/{}", admission.run, machine::kAdmittedDirectory),
                       admission.server.url,
                       join(macs, ","),
                       facts.uuid,
                       std::format("{} {}", facts.vendor, trim(model)),
                       std::to_string(naming)};
  if (admission.server.must_confirm) options.arguments.emplace_back("confirm");
  if (!admission.server.key.empty()) options.environment = {"STEPPE_NETBOOT_KEY=" + admission.server.key};
  return options;
}

io::Task<void> show_lines(io::Loop& loop, int fd, const Admission& admission, std::stop_token stop) {
  std::string text;
  std::byte buffer[1024];
  while ((co_await io::wait_ready(loop, fd, io::Readiness::kReadable, io::Deadline{.stop = stop})).ok()) {
    const Result<size_t> count = kernel::read_now(fd, buffer);
    if (!count.ok() || *count == 0 || text.size() > kLongestLine) co_return;
    text.append(as_text({buffer, *count}));
    for (size_t end = text.find('\n'); end != std::string::npos; end = text.find('\n')) {
      admission.show(text.substr(0, end));
      text.erase(0, end + 1);
    }
  }
}

io::Task<Result<io::ExitStatus>> ask_once(io::Loop& loop, io::Processes& processes, const Admission& admission,
                                          std::stop_token stop) {
  STEPPE_CO_TRY(kernel::Pipe pipe, kernel::make_pipe());
  io::SpawnOptions options = child_of(admission);
  options.descriptors = {{pipe.write.get(), 1}, {pipe.write.get(), 2}};
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes.spawn(options));
  pipe.write.reset();
  co_await show_lines(loop, pipe.read.get(), admission, stop);
  co_return co_await child->wait(io::Deadline::in(loop, kAskAnew, stop));
}

// Returns whether the machine is installed. Otherwise it goes on without a disk.
io::Task<bool> install_if_told(io::Loop& loop, io::Processes& processes, const Admission& admission,
                               std::stop_token stop) {
  const std::string path = std::format("{}/{}", admission.run, machine::kAdmittedDirectory);
  const Result<kernel::Beneath> directory = kernel::Beneath::at(path);
  if (!directory.ok() || !directory->stat(machine::kAdmittedFallback).ok()) co_return false;

  admission.show("a profile asks for an installation: looking for a blank disk");
  std::vector<std::string> words{"install", "-admitted", path};
  const Result<network::ProgramOutput> output =
      co_await network::output_of(loop, processes, "/usr/bin/steppe-node", std::move(words),
                                  io::Deadline::in(loop, kInstallLimit, std::move(stop)));
  const bool installed = output.ok() && output->status.ok();
  const std::string said = output.ok() ? std::string(split(trim(output->text), '\n').back()) : output.error().message();
  admission.show(installed ? said : "the machine stays diskless: " + said);
  if (installed) co_return true;

  (void)directory->remove_tree(machine::kAdmittedImage);
  const Result<> moved = directory->move(machine::kAdmittedFallback, *directory, machine::kAdmittedMachine);
  if (!moved.ok()) admission.show(moved.error().message());
  co_return false;
}

}  // namespace

machine::StartVariables start_variables(const std::string& root) {
  return {.boot_option = firmware_variable(root, machine::boot_option_name(firmware_variable(root, "BootCurrent"))),
          .partition = firmware_variable(root, "LoaderDevicePartUUID", kLoaderVariables),
          .image = firmware_variable(root, "LoaderImageIdentifier", kLoaderVariables),
          .secure_boot = firmware_variable(root, "SecureBoot")};
}

io::Task<bool> ask_for_admission(io::Loop& loop, io::Processes& processes, Admission admission, std::stop_token stop) {
  while (true) {
    const Result<io::ExitStatus> ended = co_await ask_once(loop, processes, admission, stop);
    if (ended.ok() && ended->ok()) {
      const bool installed = co_await install_if_told(loop, processes, admission, stop);
      if (installed) admission.reboot();
      co_return !installed;
    }

    if (!ended.ok() && !stop.stop_requested()) admission.show(ended.error().message());
    if (!(co_await io::sleep_for(loop, kAskAnew, stop)).ok()) co_return false;
  }
}

}  // namespace steppe::node
