#include "init/machine/node/extension_choice.h"

#include <format>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/node/configure.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

struct ExtensionHint {
  std::string_view modalias, extension;
};
constexpr ExtensionHint kExtensionHints[] = {
    {"pci:*bc02sc80*", "wifi"},           {"sdio:*v02D0*", "wifi"},  // Broadcom, as on a Raspberry Pi
    {"usb:*icE0isc01ip01*", "bluetooth"}, {"usb:*ic0Eisc*", "video"}, {"of:*Cbrcm,bcm283*-vchiq*", "pi-power"},
};

}  // namespace

extension::Chosen chosen_extensions(const std::string& root) {
  const std::vector<boot::GraphicsCard> cards = boot::graphics_cards(root);
  std::vector<std::string> problems;  // the machine service reports them
  machine::MachineConfig config = configure(read_sources(root, problems)).config;
  if (!config.given.contains(machine::Section::kExtensions)) return extension::choose(std::nullopt, cards);

  if (!config.network.wifi.networks.empty()) config.extensions.emplace_back("wifi");
  return extension::choose(std::move(config.extensions), cards);
}

std::set<std::string> suggested_extensions(const std::string& root) {
  const extension::Names drivers = extension::drivers_for(boot::graphics_cards(root));
  std::set<std::string> suggested(drivers.begin(), drivers.end());
  for (const std::string_view bus : {"pci", "usb", "sdio", "platform"}) {
    const std::string devices = std::format("{}sys/bus/{}/devices", root, bus);
    for (const std::string& device : io::list_path(devices).value_or(std::vector<std::string>())) {
      const std::string alias =
          kernel::read_host_file(std::format("{}/{}/modalias", devices, device), Bytes::kib(4)).value_or("");
      for (const ExtensionHint& hint : kExtensionHints) {
        if (glob_match(hint.modalias, alias)) suggested.emplace(hint.extension);
      }
    }
  }
  return suggested;
}

}  // namespace steppe::node
