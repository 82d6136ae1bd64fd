#pragma once

#include <string>
#include <string_view>

#include "init/io/wait.h"
#include "init/sys/kernel/fd.h"

namespace steppe::console {

// Longer lines are cut to this, which is more than any command may have.
inline constexpr size_t kLongestInput = 257;

enum class Input : uint8_t { kCommand, kAnswer, kSecret };

// Talks with the person at one console. It has one reader at a time, on the loop's thread.
class Terminal {
 public:
  virtual ~Terminal() = default;

  // Ends the text with a newline. It replaces what is not printable ASCII.
  virtual void print(std::string_view text) = 0;
  // Prints the question unless it is empty, and returns the next line. A secret is not echoed.
  virtual io::Task<Result<std::string>> read_line(std::string question, Input input, io::Deadline deadline) = 0;
};

// Returns the text with '?' for each byte that could control a terminal. Newlines stay.
std::string printable_text(std::string_view text);

// Gives a busy terminal a few milliseconds, and then drops the rest: its other end may have stopped reading.
void write_or_drop(const kernel::Fd& terminal, std::string_view text);

// Waits for one byte from a non-blocking terminal. kIo means that the terminal is gone.
io::Task<Result<char>> read_key(io::Loop& loop, const kernel::Fd& terminal, io::Deadline deadline);

}  // namespace steppe::console
