#pragma once

#include "init/machine/console/status_page.h"
#include "init/machine/console/terminal.h"

namespace steppe::console {

// The log stays on the first virtual terminal, and the status page has the second.
inline constexpr int kLogTerminal = 1, kPageTerminal = 2;

// Shows the status page with a command line below it. It is in front while it lives, so the log is seen during the boot
// and the shutdown. The kernel writes its errors over the page, where a panic therefore stays visible.
class Screen final : public Terminal {
 public:
  Screen(io::Loop& loop, kernel::Fd device);
  Screen(const Screen&) = delete;
  ~Screen() override;

  // Call it every few seconds. It also removes an old dialogue, which may hold a token.
  void show(StatusPage page);

  void print(std::string_view text) override;
  io::Task<Result<std::string>> read_line(std::string question, Input input, io::Deadline deadline) override;

 private:
  // Arrow and function keys send escape sequences, which are skipped.
  enum class Escape : uint8_t { kNone, kBegun, kSequence };

  void edit(char key, std::string& line);
  void draw();

  io::Loop& loop_;
  kernel::Fd device_;
  StatusPage page_;
  Dialogue dialogue_;
  Escape escape_ = Escape::kNone;
  MonoTime printed_at_{}, drawn_at_{};
};

}  // namespace steppe::console
