#include "init/sys/ethtool/ethtool.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "init/sys/kernel/fd.h"

namespace steppe::ethtool {
namespace {

// These commands set all features that belong to a short name, such as the four kinds of TSO.
struct OffloadCommands {
  std::string_view name;
  uint32_t get, set;
  uint32_t flag = 0;  // 0: the command's whole value
};
constexpr OffloadCommands kOffloadCommands[] = {
    {"rx", ETHTOOL_GRXCSUM, ETHTOOL_SRXCSUM},
    {"tx", ETHTOOL_GTXCSUM, ETHTOOL_STXCSUM},
    {"sg", ETHTOOL_GSG, ETHTOOL_SSG},
    {"tso", ETHTOOL_GTSO, ETHTOOL_STSO},
    {"gso", ETHTOOL_GGSO, ETHTOOL_SGSO},
    {"gro", ETHTOOL_GGRO, ETHTOOL_SGRO},
    {"lro", ETHTOOL_GFLAGS, ETHTOOL_SFLAGS, ETH_FLAG_LRO},
    {"rxvlan", ETHTOOL_GFLAGS, ETHTOOL_SFLAGS, ETH_FLAG_RXVLAN},
    {"txvlan", ETHTOOL_GFLAGS, ETHTOOL_SFLAGS, ETH_FLAG_TXVLAN},
    {"rxhash", ETHTOOL_GFLAGS, ETHTOOL_SFLAGS, ETH_FLAG_RXHASH},
};

template <class Command>
Result<Command> run_ethtool(const std::string& card, Command command) {
  const kernel::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  card.copy(request.ifr_name, IFNAMSIZ - 1);
  request.ifr_data = reinterpret_cast<char*>(&command);
  if (!socket || ::ioctl(socket.get(), SIOCETHTOOL, &request) != 0) return Error::from_errno(errno, "ethtool " + card);
  return command;
}

Result<ethtool_wolinfo> read_wake(const std::string& card) {
  STEPPE_TRY(const ethtool_wolinfo wake, run_ethtool(card, ethtool_wolinfo{.cmd = ETHTOOL_GWOL}));
  if ((wake.supported & WAKE_MAGIC) == 0) return {Code::kUnsupported, card + " does not wake on a magic packet"};
  return wake;
}

Result<OffloadCommands> commands_for(std::string_view name) {
  const auto* found = std::ranges::find(kOffloadCommands, name, &OffloadCommands::name);
  if (found == std::end(kOffloadCommands)) return {Code::kUnsupported, "there is no such offload"};
  return *found;
}

}  // namespace

Result<bool> read_card_switch(const std::string& card, std::string_view name) {
  if (name == "wake_on_lan") {
    STEPPE_TRY(const ethtool_wolinfo wake, read_wake(card));
    return (wake.wolopts & WAKE_MAGIC) != 0;
  }
  if (name == "eee") {
    STEPPE_TRY(const ethtool_eee eee, run_ethtool(card, ethtool_eee{.cmd = ETHTOOL_GEEE}));
    return eee.eee_enabled != 0;
  }

  STEPPE_TRY(const OffloadCommands commands, commands_for(name));
  STEPPE_TRY(const ethtool_value value, run_ethtool(card, ethtool_value{.cmd = commands.get}));
  return (commands.flag == 0 ? value.data : value.data & commands.flag) != 0;
}

Result<> set_card_switch(const std::string& card, std::string_view name, bool on) {
  if (name == "wake_on_lan") {
    STEPPE_TRY(ethtool_wolinfo wake, read_wake(card));
    wake.cmd = ETHTOOL_SWOL;
    wake.wolopts = on ? wake.wolopts | WAKE_MAGIC : 0;
    STEPPE_TRY_VOID(run_ethtool(card, wake));
    return {};
  }
  if (name == "eee") {
    STEPPE_TRY(ethtool_eee eee, run_ethtool(card, ethtool_eee{.cmd = ETHTOOL_GEEE}));
    eee.cmd = ETHTOOL_SEEE;
    eee.eee_enabled = on ? 1 : 0;
    STEPPE_TRY_VOID(run_ethtool(card, eee));
    return {};
  }

  STEPPE_TRY(const OffloadCommands commands, commands_for(name));
  STEPPE_TRY(ethtool_value value, run_ethtool(card, ethtool_value{.cmd = commands.get}));
  value.cmd = commands.set;
  if (commands.flag == 0) value.data = on ? 1 : 0;
  else value.data = on ? value.data | commands.flag : value.data & ~commands.flag;
  STEPPE_TRY_VOID(run_ethtool(card, value));
  return {};
}

}  // namespace steppe::ethtool
