#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/machine/network/network_service.h"
#include "init/machine/network/settings.h"
#include "init/machine/network/uplink.h"

namespace steppe::node {

inline constexpr size_t kMaxConsoleLine = 256;  // bytes

// What somebody typed on a machine's console. kConsoleHelp lists the commands.
struct ConsoleLine {
  enum class Kind : uint8_t { kNothing, kHelp, kShow, kAddress, kServer, kToken, kRecover, kRepair, kReset };
  Kind kind = Kind::kNothing;
  network::LinkSettings link;  // of kAddress; match.name is "" when no device was named
  std::vector<kernel::IpAddress> dns;
  std::string server;  // of kServer, as HOST:PORT
  network::Uplink uplink = {};  // of kAddress
};

// kNotFound: no line that there is; kInvalid says what was expected. Pure.
Result<ConsoleLine> read_console_line(std::string_view line);

// Which device an address is for: the one that was named, else the first that has a carrier; instead of a card in a bond the bond. "" where
// there is none. Pure.
std::string device_for(const network::Status& status, const std::string& named);
// Settles which cards an address is for. A bond or VLAN that was typed `before` stays, unless a card is named. kNotFound
// lists the devices that there are. Pure.
Result<ConsoleLine> with_devices(ConsoleLine line, const network::Status& status, const std::optional<ConsoleLine>& before);
// The network with what was typed, whose match.name is a device's, before all else. A bond or VLAN stays one. Pure.
network::Settings with_typed(network::Settings settings, const ConsoleLine& typed);

inline constexpr std::string_view kConsoleHelp =
    "There are:\n"
    "  address ADDRESS/LENGTH [gateway ADDRESS] [dns ADDRESS] [device NAME]\n"
    "          [vlan ID] [bond NAME,NAME [mode lacp]]\n"
    "                     sets an address, or `dhcp`, until the next reboot\n"
    "  server HOST[:PORT] names a server of this machine's cluster\n"
    "  show               prints the status\n"
    "  token              gives an administrator's token (on a server)\n"
    "  recover            recovers a lost quorum (on a server)\n"
    "  repair             reboots, and repairs damaged partitions\n"
    "  reset              erases this machine's state and data";

}  // namespace steppe::node
