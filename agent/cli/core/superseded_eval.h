#pragma once

#include <string>

#include "agent/cli/core/context.h"
#include "agent/schema/plan.pb.h"

namespace steppe::cli {

// When several evaluations of a job wait, the servers run one and cancel the others. Returns the id of the evaluation
// that does the work of `eval`, or an empty string if `eval` was not canceled in this way.
io::Task<Result<std::string>> superseding_eval(Context& context, const schema::Evaluation& eval);

}  // namespace steppe::cli
