#include <fcntl.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "init/io/epoll_loop.h"
#include "init/io/scope.h"
#include "init/machine/console/line_terminal.h"
#include "init/machine/console/screen.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::console {
namespace {

// A pseudo-terminal stands for the console, and its other end for the person.
class AtTerminal : public testing::Test {
 protected:
  kernel::Fd device() {
    EXPECT_TRUE(::grantpt(person_.get()) == 0 && ::unlockpt(person_.get()) == 0);
    return kernel::open_host(::ptsname(person_.get()), O_RDWR | O_NONBLOCK).value();
  }

  std::string answer(Terminal& terminal, Input input, std::string keys) {
    std::string line;
    io::start_root(*loop_, converse(terminal, input, std::move(keys), line), [this] { loop_->stop(); });
    loop_->run();
    return line;
  }

  std::unique_ptr<io::EpollLoop> loop_ = io::EpollLoop::create(1).value();
  std::string seen_;
  Duration time_to_think_{};

 private:
  io::Deadline patience() { return io::Deadline::in(*loop_, std::chrono::minutes(1)); }

  io::Task<void> see(std::string text) {
    while (!seen_.ends_with(text)) {
      const Result<char> shown = co_await read_key(*loop_, person_, patience());
      EXPECT_TRUE(shown.ok()) << text;
      if (!shown.ok()) co_return;
      seen_ += *shown;
    }
  }

  io::Task<void> converse(Terminal& terminal, Input input, std::string keys, std::string& line) {
    io::Scope machine(*loop_);
    machine.spawn(question(terminal, input, line));

    co_await see("Question");
    (void)co_await io::sleep_for(*loop_, time_to_think_, {});
    write_or_drop(person_, keys);
    co_await see("Thanks");
    co_await machine.join();
  }

  io::Task<void> question(Terminal& terminal, Input input, std::string& line) {
    line = (co_await terminal.read_line("Question", input, patience())).value_or("(none)");
    terminal.print("Thanks");
  }

  kernel::Fd person_{::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC | O_NONBLOCK)};
};

TEST_F(AtTerminal, ASerialLineGoesOnAfterCtrlDAndEmptyLines) {
  LineTerminal terminal(*loop_, device());
  EXPECT_EQ(answer(terminal, Input::kCommand, "\004\r\nhelp\n"), "help");
  EXPECT_EQ(answer(terminal, Input::kCommand, std::string(1000, 'x') + "\n").size(), kLongestInput);
}

TEST_F(AtTerminal, AnEmptyLineAnswersAQuestion) {
  LineTerminal terminal(*loop_, device());
  time_to_think_ = std::chrono::milliseconds(400);
  EXPECT_EQ(answer(terminal, Input::kAnswer, "\n"), "");
}

TEST_F(AtTerminal, ASerialLineEchoesAllButSecrets) {
  LineTerminal terminal(*loop_, device());
  EXPECT_EQ(answer(terminal, Input::kSecret, "402817\n"), "402817");
  EXPECT_EQ(answer(terminal, Input::kAnswer, "rig\n"), "rig");

  EXPECT_FALSE(seen_.contains("402817"));
  EXPECT_TRUE(seen_.contains("rig"));
}

TEST_F(AtTerminal, TheScreenEditsALineAndSkipsSpecialKeys) {
  Screen screen(*loop_, device());
  EXPECT_EQ(answer(screen, Input::kCommand, "x\025\177h\033[A\033[[A\033[3~x\177i\r"), "hi");
}

TEST_F(AtTerminal, TheScreenMasksASecret) {
  Screen screen(*loop_, device());
  EXPECT_EQ(answer(screen, Input::kSecret, "402817\r"), "402817");
  EXPECT_FALSE(seen_.contains("402"));
  EXPECT_TRUE(seen_.contains("> ******"));
}

}  // namespace
}  // namespace steppe::console
