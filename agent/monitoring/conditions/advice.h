#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/conditions.pb.h"

// A condition's next step: prose, and the commands in it as arguments. Only this file turns arguments into text.
namespace steppe::conditions {

// Builds a command of `steppe`. Values and operands may be any text.
class CommandLine {
 public:
  // `name` is literal, and may end in switches: "alloc logs -stderr".
  explicit CommandLine(std::string_view name);

  CommandLine& option(std::string_view name, std::string_view value);
  // Adds -namespace, unless it is the default one.
  CommandLine& in(std::string_view space);
  CommandLine& operand(std::string_view value);
  // An operand that the user must replace, such as "KEY=VALUE".
  CommandLine& placeholder(std::string_view word);
  // One line for its standard input.
  CommandLine& input(std::string_view line);
  // The request that the command makes, for a button.
  CommandLine& call(schema::AdviceCall call);

  // A command that is too long to show keeps only its name, since one that is cut must not be pasted.
  schema::AdviceCommand build() const;

 private:
  std::string name_;
  schema::AdviceCommand command_;  // without its operands
  std::vector<std::string> operands_;
};

// A clause in lower case, without a full stop. Put it together with +: "see " + steps::job_status(space, id).
class Advice {
 public:
  Advice() = default;
  Advice(const char* prose) : Advice(std::string(prose)) {}
  Advice(std::string prose);
  Advice(const CommandLine& command);

  Advice& operator+=(const Advice& more);
  friend Advice operator+(Advice first, const Advice& second) {
    first += second;
    return first;
  }

  // Commands are between backticks.
  std::string text() const;
  // Adds it as one sentence to the condition's Advice, and derives its NextStep from that.
  void append_to(schema::Condition& condition) const;

 private:
  std::vector<schema::AdvicePart> parts_;  // no two neighbours are prose
};

// Returns a user's text for the prose of advice, where it must not look like a command.
std::string as_prose(std::string_view text);

}  // namespace steppe::conditions
