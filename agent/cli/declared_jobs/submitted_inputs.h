#pragma once

#include <map>
#include <string>
#include <string_view>

#include "agent/schema/job.pb.h"
#include "init/base/result.h"

// The values that a job's input variables were given when it was submitted. Pure.
namespace steppe::cli::declared {

struct SubmittedInput {
  std::string expression;  // for a var file
  std::string text;  // for -var
};
using SubmittedInputs = std::map<std::string, SubmittedInput>;

// Only those that the text declares: a submission also has the other NOMAD_VAR_* of its shell. No error quotes a value.
Result<SubmittedInputs> submitted_inputs(const schema::JobSubmission& submission);

// Nothing marks an input as secret, so this goes by its name and its look, and errs towards secrecy.
bool looks_secret(std::string_view name, std::string_view value);

}  // namespace steppe::cli::declared
