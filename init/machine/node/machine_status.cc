#include "init/machine/node/machine_status.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/base/version.h"
#include "init/machine/config_trial.h"
#include "init/machine/repair/records.h"
#include "init/sys/device/unbound_controllers.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/extension/states.h"

namespace steppe::node {
namespace {

constexpr size_t kMostAddressesShown = 4;

std::vector<std::string> lines_after(std::string_view prefix, std::string_view text) {
  std::vector<std::string> found;
  for (const std::string_view line : split(text, '\n')) {
    if (line.starts_with(prefix)) found.emplace_back(line.substr(prefix.size()));
  }
  return found;
}

std::string setup_url_of(const std::string& prefix, const std::string& port) {
  const std::string host = prefix.substr(0, prefix.find('/'));
  return std::format("https://{}:{}", host.contains(':') ? "[" + host + "]" : host, port);
}

std::string why_offline(const network::Status& status) {
  if (status.links.empty()) return "there is no network card, or the image has no driver for it";
  if (std::ranges::none_of(status.links, &network::Status::Link::carrier)) return "no network card has a link";
  return "there is no address yet; without DHCP, type: address 192.0.2.5/24 gateway 192.0.2.1";
}

}  // namespace

std::string installed_disk_notice(const std::string& run) {
  const Result<std::string> disk = kernel::read_host_file(std::format("{}/{}", run, kInstalledDiskFile));
  if (!disk.ok()) return "";
  return std::format("Steppe is installed on {}: remove the stick and press Ctrl+Alt+Del to start it", *disk);
}

console::StatusPage page_of_flow(const FlowStatus& flow) {
  console::StatusPage page;
  page.name = flow.name;
  for (const network::Status::Link& link : flow.network.links) {
    for (const std::string& address : link.addresses) {
      if (page.addresses.size() < kMostAddressesShown) page.addresses.push_back(link.name + " " + address);
      if (flow.waiting && page.setup_url.empty()) page.setup_url = setup_url_of(address, flow.port);
    }
  }

  if (flow.waiting) {
    page.code = flow.code;
    page.pin = flow.pin;
  }

  if (!flow.network.online()) page.problems.push_back(why_offline(flow.network));
  for (const std::string& refused : flow.network.refused) page.problems.push_back("the kernel refuses to " + refused);
  if (!flow.faults.empty()) page.problems.push_back(join(flow.faults, "\n"));
  return page;
}

void add_boot_status(const std::string& root, const std::string& run, console::StatusPage& page) {
  const std::string release = kernel::read_host_file(root + "etc/os-release").value_or("");
  page.version = join(lines_after("IMAGE_VERSION=", release), "");
  if (page.version.empty()) page.version = kReleaseVersion;

  if (std::string notice = installed_disk_notice(run); !notice.empty())
    page.problems.insert(page.problems.begin(), std::move(notice));
  // The line of the boot log is not on this page, and an extension may have brought a driver since.
  for (const std::string& controller : device::unbound_controllers(root)) {
    std::vector<std::string>& lines = page.addresses.empty() ? page.problems : page.notices;
    if (controller.starts_with("network")) lines.push_back("no driver runs the " + controller);
  }
  for (const extension::State& state : extension::read_states(run + "/extensions.state")) {
    if (extension::lacks_driver(state.condition)) page.problems.push_back("extension " + extension::describe(state));
  }
  if (const std::string trial = machine::describe_trial(root); !trial.empty())
    page.notices.push_back("configuration: " + trial);

  const std::string last_end = kernel::read_host_file(run + "/last-end").value_or("");
  for (const std::string& cause : lines_after("cause ", last_end)) page.notices.push_back("last reboot: " + cause);

  // Memory is the right place on a machine that has no boot disk, or that has not been set up.
  const std::string storage = kernel::read_host_file(run + "/storage").value_or("");
  for (const repair::OwnPartition& partition : repair::own_partitions(storage)) {
    if (!partition.is_damaged) continue;
    page.problems.insert(page.problems.begin(), std::format("{} is damaged; type: repair", partition.device));
    if (partition.name == "state") page.setup_url.clear();
  }
  if (storage.contains("\nesp - ") || !page.code.empty()) return;
  for (const std::string_view place : {"state", "data"}) {
    for (const std::string& why : lines_after(std::format("{} - ", place), storage))
      page.problems.push_back(std::format("/{} is in memory: {}", place, why));
  }
}

void add_service_status(const control::Reply& services, console::StatusPage& page) {
  using State = control::ServiceState;
  if (services.trial) page.version += " (on trial)";

  for (const control::Service& service : std::span(services.services).first(services.count)) {
    if (service.state != State::kStarting && service.state != State::kBackoff) continue;

    const std::string_view name = service.name.view();
    if (service.crashes > 0)
      page.problems.push_back(std::format("the {} service {} and starts again", name, service.last_end.view()));
    if (name == "agent" && !service.status.view().empty()) page.problems.emplace_back(service.status.view());
  }
}

void add_agent_status(const Result<std::string>& answer, console::StatusPage& page) {
  if (!answer.ok()) {
    page.problems.push_back(answer.error().message());
    return;
  }

  page.name = join(lines_after("name ", *answer), "");
  page.ui = join(lines_after("ui ", *answer), "");
  page.cluster = join(lines_after("cluster ", *answer), "\n");
  std::ranges::move(lines_after("problem ", *answer), std::back_inserter(page.problems));
}

}  // namespace steppe::node
