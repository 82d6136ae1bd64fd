#include "init/machine/node/console.h"

#include <algorithm>

#include "init/base/text.h"
#include "init/boot/serial_consoles.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

constexpr size_t kMaxConsoles = 4;

}  // namespace

std::vector<std::string> console_devices(const std::string& root) {
  std::vector<std::string> out;
  Result<std::string> active = kernel::read_host_file(root + "sys/class/tty/console/active", Bytes(4096));
  if (!active.ok()) return out;
  for (std::string_view name : split(trim(*active), ' ')) {
    const bool fit = name.starts_with("tty") && name.size() < 16 && name.find_first_of("/.") == name.npos;
    if (fit && out.size() < kMaxConsoles) out.push_back(root + "dev/" + std::string(name));
  }

  const std::string command_line = kernel::read_host_file(root + "proc/cmdline").value_or("");
  for (const boot::SerialConsole& console : boot::additional_consoles(command_line)) {
    std::string path = root + "dev/" + console.name;
    if (out.size() < kMaxConsoles && !std::ranges::contains(out, path)) out.push_back(std::move(path));
  }
  return out;
}

}  // namespace steppe::node
