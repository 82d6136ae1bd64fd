#include "agent/machine/last_crash.h"

#include <linux/watchdog.h>

#include <format>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::machine_api {
namespace {

// These begin lines of /run/steppe/last-end (init/machine/storage/kept.h).
constexpr std::string_view kCauseLine = "cause ";
constexpr std::string_view kAgentNotReadyLine = "reason 4 ";

std::string trimmed_file(const std::string& path) {
  return to_utf8(trim(kernel::read_host_file(path, Bytes::kib(4)).value_or("")));
}

// The agent reads this, because a watchdog's driver may be loaded long after the state partition is mounted.
std::string watchdog_reset(const std::string& root) {
  const std::string directory = root + "/sys/class/watchdog";
  for (const std::string& name : io::list_path(directory).value_or(std::vector<std::string>())) {
    const std::string device = std::format("{}/{}/", directory, name);
    if ((parse_uint(trimmed_file(device + "bootstatus")).value_or(0) & WDIOF_CARDRESET) != 0)
      return std::format("watchdog reset: the system stopped responding to {}", trimmed_file(device + "identity"));
  }
  return {};
}

}  // namespace

std::string read_last_crash(const std::string& root) {
  const std::string record = trimmed_file(root + "/run/steppe/last-end");
  for (const std::string_view line : split(record, '\n')) {
    if (line.starts_with(kCauseLine)) return std::string(line.substr(kCauseLine.size()));
    if (line.starts_with(kAgentNotReadyLine)) return "watchdog reboot: the agent was not ready for too long";
  }

  // Some watchdogs keep their flag until the power is cut.
  return record.starts_with("orderly yes") ? "" : watchdog_reset(root);
}

}  // namespace steppe::machine_api
