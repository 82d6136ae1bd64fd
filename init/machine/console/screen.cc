#include "init/machine/console/screen.h"

#include <linux/vt.h>
#include <sys/ioctl.h>
#include <termios.h>

namespace steppe::console {
namespace {

constexpr Duration kDialogueStays = std::chrono::minutes(5);
constexpr Duration kRedrawAfter = std::chrono::seconds(15);  // The kernel may have written, or changed the size.
constexpr char kEscapeKey = '\033', kDeleteKey = '\177', kCtrlC = '\003', kCtrlU = '\025';

}  // namespace

Screen::Screen(io::Loop& loop, kernel::Fd device) : loop_(loop), device_(std::move(device)) {
  if (termios settings{}; ::tcgetattr(device_.get(), &settings) == 0) {
    ::cfmakeraw(&settings);
    (void)::tcsetattr(device_.get(), TCSANOW, &settings);
  }
  (void)::ioctl(device_.get(), VT_ACTIVATE, kPageTerminal);
}

Screen::~Screen() {
  write_or_drop(device_, "\033[2J");
  (void)::ioctl(device_.get(), VT_ACTIVATE, kLogTerminal);
}

void Screen::draw() {
  ScreenSize size;
  if (winsize window{}; ::ioctl(device_.get(), TIOCGWINSZ, &window) == 0 && window.ws_row != 0)
    size = {window.ws_col, window.ws_row};

  write_or_drop(device_, screen_frame(page_, dialogue_, size));
  drawn_at_ = loop_.now();
}

void Screen::show(StatusPage page) {
  if (page == page_ && loop_.now() - drawn_at_ < kRedrawAfter) return;

  if (loop_.now() - printed_at_ >= kDialogueStays) dialogue_.lines.clear();
  page_ = std::move(page);
  draw();
}

void Screen::print(std::string_view text) {
  dialogue_.lines.emplace_back(text);
  printed_at_ = loop_.now();
  draw();
}

void Screen::edit(char key, std::string& line) {
  const Escape before = std::exchange(escape_, Escape::kNone);
  if (before != Escape::kNone && key == '[') escape_ = Escape::kSequence;
  else if (before == Escape::kSequence) escape_ = key < '@' ? Escape::kSequence : Escape::kNone;
  else if (key == kEscapeKey) escape_ = Escape::kBegun;
  else if (key == kCtrlC || key == kCtrlU) line.clear();
  else if ((key == kDeleteKey || key == '\b') && !line.empty()) line.pop_back();
  else if (key >= ' ' && key <= '~' && line.size() < kLongestInput) line += key;
}

io::Task<Result<std::string>> Screen::read_line(std::string question, Input input, io::Deadline deadline) {
  if (!question.empty()) print(question);

  std::string line;
  while (true) {
    dialogue_.input = input == Input::kSecret ? std::string(line.size(), '*') : line;
    if (int unread = 0; ::ioctl(device_.get(), FIONREAD, &unread) != 0 || unread == 0) draw();

    STEPPE_CO_TRY(const char key, co_await read_key(loop_, device_, deadline));
    if (key == '\r' || key == '\n') break;
    edit(key, line);
  }

  if (input == Input::kCommand) dialogue_.lines.clear();
  if (!line.empty()) print("> " + std::exchange(dialogue_.input, ""));
  co_return line;
}

}  // namespace steppe::console
