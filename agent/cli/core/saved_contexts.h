#pragma once

#include <string>
#include <string_view>

#include "agent/cli/core/context.h"
#include "agent/schema/enrollment.pb.h"

// Named contexts: the address, authority and token of each cluster, in steppe/contexts.json below $XDG_CONFIG_HOME or
// ~/.config. All of these block.
//
// Under sudo there are two such files, root's and the invoking user's. Commands read the one that the environment names.
// The other one gets a copy of each context that is saved, and its copies follow later changes.
namespace steppe::cli {

// Empty without a file, or without a home.
Result<schema::SavedContexts> read_contexts(const Environment& environment);
// Atomic; only the owner can read the file.
Result<> write_contexts(const Environment& environment, schema::SavedContexts contexts);
// Adds or replaces it, and makes it the current one.
Result<> save_context(Context& context, const schema::SavedContext& saved);

// By $STEPPE_CONTEXT, or else the current one. Empty: none.
std::string selected_context(const Environment& environment, const schema::SavedContexts& contexts);
Result<schema::SavedContext*> find_context(schema::SavedContexts& contexts, std::string_view name);
Result<> check_context_name(std::string_view name);

// The selected context if `address` is empty or its own; for a host's context, also a server's. Otherwise an empty one:
// a token goes to no other address.
Result<schema::SavedContext> context_for(const Environment& environment, std::string_view address);

// Warns of the variables that make commands depart from this context, and returns whether there are any.
bool warn_of_overrides(Context& context, const schema::SavedContext& saved);
// Warns if a variable sends this command elsewhere than to the selected context's cluster.
void warn_of_other_cluster(Context& context);

}  // namespace steppe::cli
