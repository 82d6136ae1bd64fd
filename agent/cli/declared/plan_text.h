#pragma once

#include "agent/cli/declared/plan.h"
#include "agent/cli/declared/prerequisites.h"

namespace steppe::cli::declared {

// Prints the steps, what they lack, and the summary.
void show_plan(Context& context, const Plan& plan, const Prerequisites& missing);

// Prints nothing for a cluster without ACLs.
void show_policy(Ui& ui, const Plan& plan);

}  // namespace steppe::cli::declared
