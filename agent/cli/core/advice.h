#pragma once

#include <string>
#include <string_view>

#include "agent/cli/core/context.h"

// What to do about answers whose texts are Nomad's, and do not say.
namespace steppe::cli {

// One line on standard error, where there is advice for this refusal. None when the program is called as `nomad`, or
// with STEPPE_CLI_SHOW_HINTS=0.
void advise(Context& context, std::string_view refusal);
bool wants_hints(const Context& context);

// A management token may write to a namespace before it is made, and so to one that is misspelt.
io::Task<void> warn_of_missing_space(Context& context, std::string space);

}  // namespace steppe::cli
