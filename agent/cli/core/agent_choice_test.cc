#include "agent/cli/core/agent_choice.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

schema::SavedContext context_at(const char* address) {
  schema::SavedContext saved;
  saved.set_address(address);
  saved.set_server_name("server.eu.nomad");
  saved.set_region("eu");
  saved.add_servers("10.0.0.1:4646");
  saved.add_servers("10.0.0.2:4646");
  return saved;
}

TEST(ChoiceOfAgent, OnlyServersStandInForAnotherHost) {
  const std::vector<AgentChoice> expected{{"https://10.0.0.2:4646", "server.eu.nomad"},
                                          {"https://10.0.0.1:4646", "server.eu.nomad"}};
  EXPECT_EQ(candidates_of(context_at("https://10.0.0.2:4646"), Reach::kFromHere), expected);
}

TEST(ChoiceOfAgent, TheHostsOwnAgentComesFirstInEitherRole) {
  const schema::SavedContext saved = context_at("https://127.0.0.1:4646");
  EXPECT_EQ(candidates_of(saved, Reach::kFromHere).at(1), (AgentChoice{saved.address(), "client.eu.nomad"}));
  EXPECT_EQ(candidates_of(saved, Reach::kFromAnywhere).at(0).address, "https://10.0.0.1:4646");
}

TEST(ChoiceOfAgent, NoServerRebootsOrDrainsInAnothersPlace) {
  for (const char* path : {"/v1/machine/reboot", "/v1/agent/self", "/v1/client/metadata", "/v1/metrics"})
    EXPECT_TRUE(concerns_one_agent(path, {})) << path;
  for (const char* path : {"/v1/jobs", "/v1/agent/members", "/v1/client/fs/logs/a", "/v1/node/a/machine/reboot"})
    EXPECT_FALSE(concerns_one_agent(path, {})) << path;

  http::Query query;
  query.add("node_id", "a");
  EXPECT_FALSE(concerns_one_agent("/v1/client/metadata", query));
}

}  // namespace
}  // namespace steppe::cli
