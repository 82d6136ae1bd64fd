#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/saved_contexts.h"

// Chooses the agent that a saved context's requests go to: its own address, else one of the servers that it has learnt,
// else a server that mDNS finds. No request carries the token before the agent's certificate is verified.
namespace steppe::cli {

struct AgentChoice {
  std::string address;  // https://HOST:PORT
  std::string server_name;
  friend bool operator==(const AgentChoice&, const AgentChoice&) = default;
};

enum class Reach : uint8_t { kFromHere, kFromAnywhere };  // The second puts loopback last.

// Returns the candidates in the order in which they are tried, without those of mDNS.
std::vector<AgentChoice> candidates_of(const schema::SavedContext& saved, Reach reach);

// For a caller that goes on with the connection that has found the agent.
struct Reuse {
  io::Network* network = nullptr;  // opens it
  std::unique_ptr<io::Stream>* connection = nullptr;  // gets it
};

// Returns the context's own address if nothing answers. It also saves the servers that the chosen agent names.
io::Task<AgentChoice> choose_agent(Context& context, schema::SavedContext saved, Reach reach, Reuse reuse = {});

// Says whether a request concerns the agent that receives it, so that no other may stand in.
bool concerns_one_agent(std::string_view path, const http::Query& query);

}  // namespace steppe::cli
