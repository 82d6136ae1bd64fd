#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "agent/cli/core/flags.h"
#include "agent/http/client.h"
#include "agent/schema/harms.h"
#include "init/io/task.h"

namespace steppe::cli {

class Context;

// The harms (agent/schema/harms.h) that the user of a command has agreed to, by its flags or by an answer.
class Consent {
 public:
  enum class Yes : uint8_t { kCounts, kDoesNotCount };

  // Reads -accept and -yes. kInvalid for an unknown kind.
  static Result<Consent> of_command(const Flags& flags, Yes yes);

  // For a flag that asks for the harm in its own words, such as -force.
  void accept(schema::HarmKind kind) { names_.emplace(schema::harm_name(kind)); }

 private:
  friend io::Task<Result<>> agree_to(Context& context, schema::Harms harms);

  bool covers(const schema::Harm& harm) const;

  Yes yes_ = Yes::kDoesNotCount;
  bool covers_all_ = false;
  std::set<std::string, std::less<>> names_;  // kinds and IDs, from flags
  std::set<std::string, std::less<>> agreed_;  // IDs that were shown and agreed to
};

// Prints the harms, and succeeds if flags cover them or the user agrees at a terminal. kDenied otherwise: no terminal
// is no consent. A harm that was agreed to once is neither printed nor asked about again.
io::Task<Result<>> agree_to(Context& context, schema::Harms harms);

// The list as agree_to() and plans print it, without a newline at its end. Empty for no harms.
std::string describe_harms(const schema::Harms& harms);

// Empty unless the response is the refusal of endpoint::require_consent().
schema::Harms harms_of_refusal(const http::Response& response);

// The harms' IDs, or their kinds if the IDs would not fit into a URL.
std::vector<std::string> names_for_request(const schema::Harms& harms);

}  // namespace steppe::cli
