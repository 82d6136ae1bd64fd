#pragma once

#include <set>
#include <string>

#include "agent/cli/declared/plan.h"

namespace steppe::cli::declared {

// What a plan needs and the cluster or the token lacks.
struct Prerequisites {
  std::set<SecretRef> variables;  // all that are missing, also for objects that do not change
  std::set<SecretRef> incomplete;  // those of their variables that exist, without the item
  bool change_lacks_secret = false;
  bool task_lacks_variable = false;  // of a job that changes
  std::set<std::string> rights;  // a sentence each
};

io::Task<Result<Prerequisites>> check_prerequisites(Session& session, const Plan& plan,
                                                    const Declarations& declarations);

void show_missing_variables(Context& context, const Prerequisites& missing);

// Whoever may write a record decides what the next -prune removes. So only a token that cannot read the one in the
// administrators' namespace, or that is given -namespace, keeps its own.
io::Task<Result<>> choose_record_space(Session& session, const Flags& flags, std::string folder);

// True also without ACLs. kNotFound from a Nomad.
io::Task<Result<bool>> has_management_token(Context& context);

}  // namespace steppe::cli::declared
