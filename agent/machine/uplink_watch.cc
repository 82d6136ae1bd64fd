#include "agent/machine/uplink_watch.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "agent/machine/uplink_choice.h"
#include "init/io/socket_opener.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::machine_api {
namespace {

constexpr Duration kLookAtUplinks = std::chrono::seconds(1), kLookWithoutUplinks = std::chrono::seconds(10);

io::Task<ProbeResult> run_probe(const UplinkWatch& parts, UplinkChoice::Probe probe, std::stop_token stop) {
  const auto bind_to_uplink = [name = probe.uplink](const io::MakeSocket& make) -> Result<int> {
    STEPPE_TRY(const int fd, make());
    if (::setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name.data(), static_cast<socklen_t>(name.size())) == 0) return fd;
    const int why = errno;
    ::close(fd);
    return Error::from_errno(why, "bind a socket to " + name);
  };
  const std::unique_ptr<io::Network> via = io::make_posix_network(parts.loop, bind_to_uplink);

  const Result<> reached = co_await parts.probe(*via, probe.limit, std::move(stop));
  if (reached.ok()) co_return ProbeResult::kPassed;
  parts.logger.debug("an uplink reaches no server", {{"uplink", probe.uplink}, {"error", reached.error()}});
  co_return reached.error().code() == Code::kNotFound ? ProbeResult::kNoAddress : ProbeResult::kFailed;
}

Result<> ask_for_uplink(const std::string& root, const std::string& name) {
  STEPPE_TRY(const kernel::Beneath folder, kernel::Beneath::at(root + network::kNetworkFolder));
  return folder.write(network::kWantedUplinkFile, as_bytes(name), 0644);
}

}  // namespace

io::Task<void> watch_uplinks(UplinkWatch parts, std::stop_token stop) {
  UplinkChoice choice;
  std::optional<ProbeResult> result;
  std::string asked_for;
  network::UplinkState before = network::uplink_in_use(network::published_uplinks(parts.root));

  while (!stop.stop_requested()) {
    const std::vector<network::UplinkState> uplinks = network::published_uplinks(parts.root);
    const network::UplinkState used = network::uplink_in_use(uplinks);

    // A connection outlasts a short loss of the only uplink. It also outlasts the first setting of `uplinks`.
    const bool has_moved = !used.name.empty() && !before.name.empty() && used.name != before.name;
    if (has_moved) {
      parts.logger.info("the machine has changed its uplink", {{"from", before.name}, {"to", used.name}});
      parts.on_new_uplink();
    }
    if (used.metered != before.metered) parts.on_metering_change();
    before = {.name = used.name.empty() ? before.name : used.name, .metered = used.metered};

    const auto probe = choice.step({uplinks, parts.hears_servers(), std::exchange(result, {}), parts.loop.now()});
    if (choice.chosen() != asked_for) {
      const Result<> asked = ask_for_uplink(parts.root, choice.chosen());
      if (asked.ok()) asked_for = choice.chosen();
      else parts.logger.warn("the uplink is not changed", {{"error", asked.error()}});
    }

    if (probe) result = co_await run_probe(parts, *probe, stop);
    else (void)co_await io::sleep_for(parts.loop, uplinks.empty() ? kLookWithoutUplinks : kLookAtUplinks, stop);
  }
}

}  // namespace steppe::machine_api
