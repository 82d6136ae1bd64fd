#include "init/machine/console/terminal.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>

#include "init/sys/kernel/descriptor_io.h"

namespace steppe::console {

std::string printable_text(std::string_view text) {
  std::string out(text);
  std::ranges::replace_if(out, [](char c) { return c != '\n' && (c < ' ' || c > '~'); }, '?');
  return out;
}

void write_or_drop(const kernel::Fd& terminal, std::string_view text) {
  constexpr int kMostWaits = 20, kWaitMs = 5;
  for (int waits = 0; waits < kMostWaits; ++waits) {
    text.remove_prefix(kernel::write_now(terminal.get(), as_bytes(text)).value_or(0));
    if (text.empty()) return;

    pollfd watched{terminal.get(), POLLOUT, 0};
    (void)::poll(&watched, 1, kWaitMs);
  }
}

io::Task<Result<char>> read_key(io::Loop& loop, const kernel::Fd& terminal, io::Deadline deadline) {
  while (true) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop, terminal.get(), io::Readiness::kReadable, deadline));

    std::byte key{};
    const Result<size_t> count = kernel::read_now(terminal.get(), {&key, 1});
    if (count.ok() && *count == 1) co_return static_cast<char>(key);

    // Ctrl-D reads as the end too, but the terminal is still there.
    const bool goes_on = count.ok() ? ::isatty(terminal.get()) == 1 : count.error().code() == Code::kUnavailable;
    if (!goes_on) co_return Error(Code::kIo, "the terminal is gone");
  }
}

}  // namespace steppe::console
