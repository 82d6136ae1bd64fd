#pragma once

#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/jobs/model_pinning.h"

namespace steppe::server {

// Fills in each question's answer, within 50 seconds for all. `nodes` may be null.
//
// A token is read for a caller who may read its variable, or who may submit a job whose task may read it.
io::Task<void> ask_about_models(Core& core, endpoint::Caller* nodes, const endpoint::Call& call,
                                std::vector<ModelQuestion>& questions);

}  // namespace steppe::server
