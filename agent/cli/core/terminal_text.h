#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "agent/cli/core/ui.h"
#include "agent/http/client.h"

namespace steppe::cli {

// kOwn lets the few sequences of Ui's bold and colours pass.
enum class Colours : uint8_t { kNone, kOwn };

// The one filter between a command and the terminal. Tabs and line ends stay. Any other control character, and any byte
// that is not UTF-8, becomes an escape. Those that JSON may hold unescaped become \u007f and so on, so that JSON keeps
// its meaning. Pure.
std::string for_terminal(std::string_view text, Colours colours = Colours::kNone);

// Prints a body of text by Ui::text() as it comes. A piece may end within a character.
http::BodySink text_printer(Ui& ui);

}  // namespace steppe::cli
