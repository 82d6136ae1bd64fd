#pragma once

#include "init/machine/console/terminal.h"

namespace steppe::console {

enum class Echo : uint8_t { kOff, kOn };

// Turning the echo on also drops what was typed without it, so that half a key does not reach the next reader.
void set_echo(const kernel::Fd& terminal, Echo echo);

// A console that also shows the log, such as a serial line. The kernel echoes and edits its lines.
class LineTerminal final : public Terminal {
 public:
  LineTerminal(io::Loop& loop, kernel::Fd device) : loop_(loop), device_(std::move(device)) {}

  void print(std::string_view text) override;
  io::Task<Result<std::string>> read_line(std::string question, Input input, io::Deadline deadline) override;

 private:
  io::Task<Result<std::string>> next_line(Input input, io::Deadline deadline);

  io::Loop& loop_;
  kernel::Fd device_;
};

}  // namespace steppe::console
