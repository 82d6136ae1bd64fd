#include "init/sys/kernel/serial_console.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {

bool free_serial_ports(const std::string& root) {
  const std::string command_line = read_host_file(root + "proc/cmdline").value_or("");
  if (!std::ranges::contains(split(trim(command_line), ' '), kScreenOnlyArgument)) return false;

  // The screen has no such file.
  const std::string active = read_host_file(root + "sys/class/tty/console/active").value_or("");
  for (const std::string_view name : split(trim(active), ' ')) {
    const Result<Fd> file = open_host(root + "sys/class/tty/" + std::string(name) + "/console", O_WRONLY);
    if (file.ok()) (void)!::write(file->get(), "N", 1);
  }
  return true;
}

}  // namespace steppe::kernel
