#pragma once

#include <memory>
#include <string>

#include "agent/cli/secure/commands.h"
#include "agent/cli/secure/local_agent.h"
#include "agent/cluster/enrollment/server_api.h"

// The commands that set up or take down this host's agent share these steps.
namespace steppe::cli {

inline constexpr std::string_view kTwoServersWarning =
    "The cluster has two servers, and accepts no change while either of them is down. Add a third server, or make one "
    "a client with `steppe cluster member demote`.";

// The name comes from the authority, so that the context of another cluster is never replaced.
std::string context_name(const schema::EnrollGrant& grant);
// Saves and selects the context that leads to this host's agent. An empty `token` keeps the one that it had.
Result<> save_local_context(Context& context, const LocalAgent& agent, const schema::EnrollGrant& grant,
                            std::string token);
// Returns a client of this host's agent alone, whatever flags and variables the command was given.
Result<std::unique_ptr<Context>> local_client(Context& context, const LocalAgent& agent);

// Writes the context, `settings` unless they are empty, and the enrollment. Then it starts the agent, and returns what
// that says of its cluster once it is healthy.
io::Task<Result<schema::ClusterAuthorityReply>> install_and_start(Context& context, const LocalAgent& agent,
                                                                  const schema::Enrollment& own, std::string settings);
Step print_join_commands(Context& context, const LocalAgent& agent);

// Asks the member's servers directly, and tries again for half a minute while they have no leader. kDenied is a refusal.
Step ask_own_servers(Context& context, const LocalAgent& agent, enrollment::ServerApi::Exchange exchange);

}  // namespace steppe::cli
