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

// Tells whether a job's text may call a function that returns a file's content.
bool reads_files(std::string_view text);

}  // namespace steppe::cli::declared
