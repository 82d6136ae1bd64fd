#include "init/machine/console/line_terminal.h"

#include <termios.h>

namespace steppe::console {

void set_echo(const kernel::Fd& terminal, Echo echo) {
  termios settings{};
  if (::tcgetattr(terminal.get(), &settings) != 0) return;

  if (echo == Echo::kOn) (void)::tcflush(terminal.get(), TCIFLUSH);
  settings.c_lflag = echo == Echo::kOn ? settings.c_lflag | ECHO : settings.c_lflag & ~tcflag_t{ECHO};
  (void)::tcsetattr(terminal.get(), TCSANOW, &settings);
}

void LineTerminal::print(std::string_view text) {
  std::string out;
  for (const char c : printable_text(text) + "\n") {
    if (c == '\n') out += '\r';
    out += c;
  }
  write_or_drop(device_, out);
}

// Empty lines are skipped, because some terminal programs send both CR and LF for Enter. One that comes too late
// for that is an answer to a question.
io::Task<Result<std::string>> LineTerminal::next_line(Input input, io::Deadline deadline) {
  constexpr Duration kRestOfEnter = std::chrono::milliseconds(300);
  const MonoTime asked = loop_.now();

  std::string line;
  while (true) {
    STEPPE_CO_TRY(const char key, co_await read_key(loop_, device_, deadline));
    const bool ends = key == '\n' || key == '\r';
    const bool may_be_empty = input == Input::kAnswer && loop_.now() - asked > kRestOfEnter;
    if (ends && (may_be_empty || !line.empty())) co_return line;
    if (!ends && line.size() < kLongestInput) line += key;
  }
}

io::Task<Result<std::string>> LineTerminal::read_line(std::string question, Input input, io::Deadline deadline) {
  if (input == Input::kSecret) set_echo(device_, Echo::kOff);
  if (!question.empty()) print(question);

  Result<std::string> line = co_await next_line(input, std::move(deadline));
  if (input == Input::kSecret) set_echo(device_, Echo::kOn);
  co_return line;
}

}  // namespace steppe::console
