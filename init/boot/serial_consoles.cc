#include "init/boot/serial_consoles.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::boot {
namespace {

std::string_view port_type(std::string_view name) { return name.substr(0, name.find_first_of("0123456789")); }

}  // namespace

std::vector<SerialConsole> additional_consoles(std::string_view command_line) {
  constexpr std::string_view kConsole = "console=";
  std::vector<std::string_view> earlier;
  std::vector<SerialConsole> additional;
  for (std::string_view word : split(trim(command_line), ' ')) {
    if (word == "--") break;
    if (!word.starts_with(kConsole)) continue;

    word.remove_prefix(kConsole.size());
    const std::string_view name = word.substr(0, word.find(','));
    const bool is_port = name.starts_with("tty") && port_type(name) != "tty" && !name.contains('/');
    if (!is_port || std::ranges::contains(earlier, name)) continue;

    if (std::ranges::contains(earlier, port_type(name), port_type)) {
      additional.push_back({.name = std::string(name)});
      if (word != name) (void)std::from_chars(word.begin() + name.size() + 1, word.end(), additional.back().baud);
    }
    earlier.push_back(name);
  }
  return additional;
}

kernel::Fd open_serial_console(const SerialConsole& console) {
  kernel::Fd port(::open(("/dev/" + console.name).c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY));
  termios settings{};
  // cfsetspeed(3) takes a rate as well as a constant.
  if (port.valid() && ::tcgetattr(port.get(), &settings) == 0 && ::cfsetspeed(&settings, console.baud) == 0)
    (void)::tcsetattr(port.get(), TCSANOW, &settings);
  return port;
}

bool free_serial_ports(const std::string& root) {
  const std::string command_line = kernel::read_host_file(root + "proc/cmdline").value_or("");
  if (!std::ranges::contains(split(trim(command_line), ' '), kScreenOnlyArgument)) return false;

  // The screen has no such file.
  const std::string active = kernel::read_host_file(root + "sys/class/tty/console/active").value_or("");
  for (const std::string_view name : split(trim(active), ' ')) {
    const Result<kernel::Fd> file =
        kernel::open_host(root + "sys/class/tty/" + std::string(name) + "/console", O_WRONLY);
    if (file.ok()) (void)!::write(file->get(), "N", 1);
  }
  return true;
}

}  // namespace steppe::boot
