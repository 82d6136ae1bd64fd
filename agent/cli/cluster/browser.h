#pragma once

#include <string>

#include "agent/cli/core/context.h"

namespace steppe::cli {

// Hands the URL to xdg-open and does not wait for it. Does nothing without a graphical session or without xdg-open.
void open_in_browser(const Environment& environment, std::string url);

}  // namespace steppe::cli
