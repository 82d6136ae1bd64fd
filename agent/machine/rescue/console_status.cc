#include "agent/machine/rescue/console_status.h"

#include <algorithm>
#include <format>

#include "agent/monitoring/conditions/stored_set.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rescue {
namespace {

constexpr size_t kMostProblems = 12, kLongestProblem = 300;

bool is_in_reach(const server::Replica& server, const server::ServerInfo& other) {
  return other.id == server.identity().id || server.reaches(other);
}

size_t servers_in_reach(const server::Replica& server) {
  return std::ranges::count_if(server.servers(), [&](const auto& other) { return is_in_reach(server, other); });
}

bool lacks_quorum(const server::Replica& server) {
  return !server.servers().empty() && !server.trouble().empty() &&
         2 * servers_in_reach(server) <= server.servers().size();
}

std::string role_text(const AgentStatus& agent, const server::Replica* server) {
  if (server == nullptr) return agent.connected ? "client, connected" : "client, not connected";

  const server::ServerInfo* leader = server->trouble().empty() ? server->leader() : nullptr;
  return std::format("server, reaches {} of {} servers, {}", servers_in_reach(*server), server->servers().size(),
                     leader == nullptr ? "no leader" : "leader " + leader->name);
}

void add_conditions(const state::Snapshot& snapshot, const std::string& node_id, std::vector<std::string>& problems) {
  size_t elsewhere = 0;
  for (const auto& [id, condition] : conditions::load_set(snapshot, {tables::kConditions})) {
    if (condition.severity() == "info") continue;

    const bool concerns_us =
        condition.job_id().empty() && (condition.node_id().empty() || condition.node_id() == node_id);
    if (concerns_us && problems.size() < kMostProblems)
      problems.push_back(condition.subject() + ": " + condition.cause());
    else ++elsewhere;
  }

  if (elsewhere > 0) problems.push_back(std::format("{} with jobs or other nodes: see the web UI", elsewhere));
}

std::vector<std::string> problems_of(const AgentStatus& agent, server::Replica* server) {
  std::vector<std::string> problems = agent.problems;
  if (server == nullptr) {
    if (!agent.connected) problems.emplace_back("no server answers; if the servers have moved, type: server ADDRESS");
  } else if (lacks_quorum(*server)) {
    problems.emplace_back("there is no quorum; start the other servers, or if they are lost for good, type: recover");
  } else if (!server->trouble().empty()) {
    problems.push_back(server->trouble());
  } else {
    add_conditions(server->snapshot(), agent.node_id, problems);
  }
  return problems;
}

}  // namespace

std::string console_status(const AgentStatus& agent, server::Replica* server) {
  std::string text = std::format("name {}\nui {}\ncluster region {}: {}\n", agent.name, agent.ui, agent.region,
                                 role_text(agent, server));
  if (server == nullptr ? agent.connected : server->trouble().empty() && server->leader() != nullptr)
    text += "joined\n";

  for (std::string& problem : problems_of(agent, server)) {
    std::ranges::replace(problem, '\n', ' ');
    if (!problem.empty()) text += std::format("problem {}\n", problem.substr(0, kLongestProblem));
  }
  return text;
}

Result<std::string> recovery_plan(server::Replica& server) {
  if (!lacks_quorum(server)) {
    return Error(Code::kDenied, std::format("the quorum is not lost: this server reaches {} of {} servers",
                                            servers_in_reach(server), server.servers().size()));
  }

  const state::Snapshot state = server.snapshot();
  std::string plan = std::format("This server has {} job(s) and {} node(s), at index {}. A recovery drops:\n",
                                 state.job_count(), state.node_count(), state.index());
  for (const server::ServerInfo& other : server.servers()) {
    if (other.id == server.identity().id) continue;
    plan += std::format("  {} at {}, which {}\n", other.name, other.rpc_address,
                        server.reaches(other) ? "still runs and joins again" : "does not answer");
  }
  return plan +
         "Writes that only those servers have are lost. If they are merely cut off, there will be two clusters. "
         "Recover on one server only.";
}

}  // namespace steppe::rescue
