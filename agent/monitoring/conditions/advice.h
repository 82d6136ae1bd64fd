#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/model/advice/command_line.h"
#include "agent/schema/conditions.pb.h"

// A condition's next step: prose, and the commands in it as arguments.
namespace steppe::conditions {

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
  // Requires that it is one command.
  const schema::AdvicePart& only_step() const;
  // Adds it as one sentence to the condition's Advice, and derives its NextStep from that.
  void append_to(schema::Condition& condition) const;

 private:
  std::vector<schema::AdvicePart> parts_;  // no two neighbours are prose
};

// Returns a user's text for the prose of advice, where it must not look like a command.
std::string as_prose(std::string_view text);

}  // namespace steppe::conditions
