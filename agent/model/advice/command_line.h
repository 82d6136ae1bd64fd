#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/conditions.pb.h"

// A command that a condition or an error advises. Only this file turns its arguments into text.
namespace steppe {

// Builds a command of `steppe`. Values and operands may be any text.
class CommandLine {
 public:
  // `name` is literal, and may end in switches: "alloc logs -stderr".
  explicit CommandLine(std::string_view name);

  CommandLine& option(std::string_view name, std::string_view value);
  // Adds -namespace, unless it is empty or the default one.
  CommandLine& in(std::string_view space);
  CommandLine& operand(std::string_view value);
  // An operand that the user must replace, such as "KEY=VALUE".
  CommandLine& placeholder(std::string_view word);
  // One line for its standard input.
  CommandLine& input(std::string_view line);

  // A condition's step needs one of these three, so that the web UI has no dead end.
  // The request that the command makes, for a button. It needs a field if the command has a placeholder.
  CommandLine& call(schema::AdviceCall call);
  // The page below /ui/ that shows or does the same.
  CommandLine& page(std::string_view label, std::string_view path);
  // No browser can do it, since it works on a host or on local files.
  CommandLine& needs_shell();

  // A command that is too long to show keeps only its name, since one that is cut must not be pasted.
  schema::AdviceCommand build() const;
  // The line for a shell.
  std::string text(std::string_view program = "steppe") const;
  // That line between backticks, for a message.
  std::string quoted(std::string_view program = "steppe") const;

 private:
  std::string name_;
  schema::AdviceCommand command_;  // without its operands
  std::vector<std::string> operands_;
};

}  // namespace steppe
