#include "agent/cli/compose/consent.h"

#include <unistd.h>

#include <format>

#include "agent/cli/core/terminal.h"

namespace steppe::cli {

io::Task<Answer> ask_consent(Context& context, const Flags& flags, std::string project,
                             std::vector<std::string> losses) {
  Ui& ui = context.ui();
  std::string plan = std::format("This takes away from the project {}:", printable(project));
  for (const std::string& loss : losses) plan += "\n  " + printable(loss);

  if (flags.on("dry-run")) {
    ui.line(losses.empty() ? "Nothing would be removed" : plan);
    ui.line("This was a dry run, so nothing was changed");
    co_return Answer::kDryRun;
  }
  if (losses.empty()) co_return Answer::kGiven;

  const bool has_agreed = flags.on("yes") || flags.on("y");
  if (!has_agreed && !(is_terminal(STDIN_FILENO) && is_terminal(STDOUT_FILENO))) {
    ui.warn("Warning: " + plan);
    co_return Answer::kNotAsked;
  }

  ui.line(plan);
  if (has_agreed) co_return Answer::kGiven;
  const Result<bool> agrees = co_await confirm(context, "Go on?");
  if (agrees.ok() && *agrees) co_return Answer::kGiven;

  ui.line("Nothing was changed");
  co_return Answer::kRefused;
}

}  // namespace steppe::cli
