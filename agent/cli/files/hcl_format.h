#pragma once

#include <string>

#include "init/hcl/source.h"

namespace steppe::cli {

// An HCL text in its canonical layout: two spaces a level, one between most tokens, the signs "=" of neighbouring lines and the comments
// behind them below each other. Only white space changes. For a text that the parser takes.
std::string format_hcl(const hcl::Source& source);

}  // namespace steppe::cli
