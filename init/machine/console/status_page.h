#pragma once

#include <string>
#include <vector>

// Lays out what a machine says about itself. All of it is pure.
namespace steppe::console {

// Empty fields are left out.
struct StatusPage {
  std::string name, version;
  std::vector<std::string> addresses;
  std::string ui, cluster;
  std::string setup_url, code, pin;  // are set in maintenance mode
  std::vector<std::string> notices, problems;

  bool operator==(const StatusPage&) const = default;
};

struct ScreenSize {
  size_t columns = 80, rows = 25;
};

// The last command with its answers, and the line that is being typed.
struct Dialogue {
  std::vector<std::string> lines;
  std::string input;
};

// Returns the page for a serial console.
std::string plain_page(const StatusPage& page);

// Returns what redraws a whole Linux console (console_codes(4)) without scrolling it, and leaves the cursor behind the
// input. Where room is short, the end of the page gives way to the dialogue.
std::string screen_frame(const StatusPage& page, const Dialogue& dialogue, ScreenSize size);

}  // namespace steppe::console
