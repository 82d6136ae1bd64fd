#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

enum class Answer : uint8_t {
  kGiven,  // nothing is lost, or by -yes, or by an answer
  kNotAsked,  // there is no terminal, so the losses were a warning
  kRefused,
  kDryRun,
};

// Prints what the project would lose, and asks on a terminal. Reads -yes and -dry-run.
io::Task<Answer> ask_consent(Context& context, const Flags& flags, std::string project,
                             std::vector<std::string> losses);

}  // namespace steppe::cli
