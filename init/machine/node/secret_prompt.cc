#include "init/machine/node/secret_prompt.h"

#include <fcntl.h>
#include <poll.h>

#include "init/machine/console/line_terminal.h"
#include "init/machine/node/console_line.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {

SecretPrompt::SecretPrompt(const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    Result<kernel::Fd> terminal = kernel::open_host(path, O_RDWR | O_NONBLOCK);
    if (!terminal.ok()) continue;
    console::set_echo(*terminal, console::Echo::kOff);
    terminals_.push_back(*std::move(terminal));
  }
}

SecretPrompt::~SecretPrompt() {
  for (const kernel::Fd& terminal : terminals_) console::set_echo(terminal, console::Echo::kOn);
}

std::optional<Secret> SecretPrompt::read_line(const Clock& clock, Duration limit) {
  std::vector<pollfd> watched;
  watched.reserve(terminals_.size());
  for (const kernel::Fd& terminal : terminals_) watched.push_back({terminal.get(), POLLIN, 0});
  for (const MonoTime end = clock.now() + limit; clock.now() < end;) {
    if (::poll(watched.data(), watched.size(), 1000) <= 0) continue;
    for (pollfd& one : watched) {
      if ((one.revents & (POLLERR | POLLHUP | POLLNVAL)) != 0) one.fd = -1;  // poll() skips it from now on
      if (one.fd < 0 || (one.revents & POLLIN) == 0) continue;
      // A terminal in canonical mode hands over one whole line a read.
      std::string line(kMaxConsoleLine, '\0');
      const Result<size_t> size = kernel::read_now(one.fd, std::as_writable_bytes(std::span(line)));
      if (!size.ok() || *size == 0) continue;
      line.resize(*size);
      return Secret(std::move(line));
    }
  }
  return std::nullopt;
}

}  // namespace steppe::node
