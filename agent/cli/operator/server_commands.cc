#include <algorithm>
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/operator/commands.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::cli {

io::Task<int> server_join(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "One or more node addresses must be given as arguments");
  http::Query query;
  for (const std::string& address : flags.words()) query.add("address", address);
  schema::ServerJoinOthersReply reply;
  Result<http::Response> answer = co_await context.request("PUT", "/v1/agent/join", std::move(query));
  Result<> done = answer.ok() ? read_answer(answer->body, &reply) : Result<>(answer.error());
  if (!done.ok()) co_return fail(context, "joining", done.error());
  if (!reply.error().empty() && reply.num_joined() == 0) {
    context.ui().error(std::format("Error joining: {}", reply.error()));
    co_return 1;
  }
  if (!reply.error().empty()) {
    context.ui().warn(
        std::format("Joined {} servers successfully but got warning: {}", reply.num_joined(), reply.error()));
    co_return 0;
  }
  context.ui().line(std::format("Joined {} servers successfully", reply.num_joined()));
  co_return 0;
}

io::Task<int> server_force_leave(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node>");
  http::Query query;
  query.add("node", flags.words()[0]);
  if (flags.on("prune")) query.add("prune", "true");
  Result<http::Response> done = co_await context.request("PUT", "/v1/agent/force-leave", std::move(query));
  if (!done.ok()) co_return fail(context, std::format("force-leaving server {}", flags.words()[0]), done.error());
  co_return 0;
}

io::Task<int> cluster_finalize(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  Result<http::Response> done = co_await context.request("PUT", "/v1/operator/cluster/finalize", {});
  if (!done.ok()) co_return fail(context, "finalizing the cluster's upgrade", done.error());
  context.ui().line("The upgrade is final: the cluster has the newest version that its leader's program knows");
  co_return 0;
}

io::Task<int> raft_list_peers(Context& context, const Flags& flags) {
  http::Query query;
  if (flags.on("stale")) query.add("stale", "true");
  schema::RaftConfigurationReply reply;
  Result<> got = co_await context.get_into("/v1/operator/raft/configuration", std::move(query), &reply);
  if (!got.ok()) {
    context.ui().error(std::format("Failed to retrieve raft configuration: {}", got.error().message()));
    co_return 1;
  }
  if (flags.on("json")) co_return print_json(context, reply, "servers");
  std::vector<const schema::RaftServer*> servers;
  for (const schema::RaftServer& server : reply.servers()) servers.push_back(&server);
  std::ranges::sort(servers, {}, [](const schema::RaftServer* server) { return server->node(); });
  std::vector<Row> rows{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol"}};
  for (const schema::RaftServer* server : servers) {
    rows.push_back({server->node(), server->id(), server->address(), server->leader() ? "leader" : "follower",
                    server->voter() ? "true" : "false", server->raft_protocol()});
  }
  context.ui().line(table(rows));
  co_return 0;
}

io::Task<int> raft_remove_peer(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  const std::string id = flags.text("peer-id");
  if (id.empty()) {
    context.ui().error("Missing peer id required");
    co_return 1;
  }
  http::Query query;
  query.add("id", id);
  Result<http::Response> done = co_await context.request("DELETE", "/v1/operator/raft/peer", std::move(query));
  if (!done.ok()) co_return fail(context, "removing peer", done.error());
  context.ui().line(std::format("Removed peer with id \"{}\"", id));
  co_return 0;
}

io::Task<int> raft_transfer_leadership(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  const std::string id = flags.text("peer-id");
  const std::string address = flags.text("peer-address");
  const std::string_view wrong = id.empty() && address.empty() ? "an address or id is required for the destination peer"
                                 : !id.empty() && !address.empty() ? "cannot give both an address and id"
                                                                   : "";
  if (!wrong.empty()) {
    context.ui().error(std::format("Error transferring leadership to peer: {}", wrong));
    co_return 1;
  }
  const std::string_view kind = id.empty() ? "address" : "id";
  http::Query query;
  query.add(std::string(kind), id.empty() ? address : id);
  Result<http::Response> done =
      co_await context.request("PUT", "/v1/operator/raft/transfer-leadership", std::move(query));
  if (!done.ok()) co_return fail(context, "transferring leadership to peer", done.error());
  context.ui().line(std::format("Transferred leadership to peer with {} \"{}\"", kind, id.empty() ? address : id));
  co_return 0;
}

io::Task<int> autopilot_get(Context& context, const Flags& flags) {
  schema::AutopilotConfiguration config;
  Result<> got = co_await context.get_into("/v1/operator/autopilot/configuration", {}, &config);
  if (!got.ok()) co_return fail(context, "querying Autopilot configuration", got.error());
  if (flags.on("json")) co_return print_json(context, config);
  context.ui().line(
      std::format("CleanupDeadServers = {}\nLastContactThreshold = {}\nMaxTrailingLogs = {}\nMinQuorum = "
                  "{}\nServerStabilizationTime = {}",
                  config.cleanup_dead_servers(), config.last_contact_threshold(), config.max_trailing_logs(),
                  config.min_quorum(), config.server_stabilization_time()));
  context.ui().line(std::format("EnableRedundancyZones = {}\nDisableUpgradeMigration = {}\nEnableCustomUpgrades = {}",
                                config.enable_redundancy_zones(), config.disable_upgrade_migration(),
                                config.enable_custom_upgrades()));
  co_return 0;
}

io::Task<int> autopilot_health(Context& context, const Flags& flags) {
  // 429 with the same body when one is not healthy.
  const Result<http::Response> response = co_await context.exchange("GET", "/v1/operator/autopilot/health", {});
  if (!response.ok()) co_return fail(context, "querying Autopilot configuration", response.error());
  if (flags.on("json")) co_return print_data(context, response->body, "OperatorHealthReply");
  const Result<gotemplate::Value> health = read_api_data(response->body, "OperatorHealthReply", DataUse::kJson);
  if (!health.ok()) co_return fail(context, "querying Autopilot configuration", health.error());
  std::string voters;
  for (const gotemplate::Value& voter : list_in(*health, "Voters")) {
    if (voter.text() != nullptr) voters += "\t" + *voter.text() + "\n";
  }
  context.ui().line(
      std::format("Healthy: {}\nFailureTolerance: {}\nLeader: {}\nVoters:  \n{}Servers: ", flag_in(*health, "Healthy"),
                  number_in(*health, "FailureTolerance"), text_in(*health, "Leader"), voters));
  std::vector<Row> rows{{"ID", "Name", "Address", "SerfStatus", "Version", "Leader", "Voter", "Healthy", "LastContact",
                         "LastTerm", "LastIndex", "StableSince"}};
  for (const gotemplate::Value& server : list_in(*health, "Servers")) {
    Row row;
    for (const std::string& column : rows[0]) {
      const gotemplate::Value& value = field(server, column);
      row.push_back(value.text() == nullptr ? data_json(value) : *value.text());
    }
    row.back() = go_time(row.back());
    rows.push_back(std::move(row));
  }
  context.ui().line(table(rows));
  co_return 0;
}

io::Task<int> autopilot_set(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::AutopilotConfiguration config;
  Result<> got = co_await context.get_into("/v1/operator/autopilot/configuration", {}, &config);
  if (!got.ok()) co_return fail(context, "querying Autopilot configuration", got.error());
  if (flags.given("cleanup-dead-servers"))
    config.set_cleanup_dead_servers(flags.text("cleanup-dead-servers") != "false");
  if (flags.given("last-contact-threshold")) config.set_last_contact_threshold(flags.text("last-contact-threshold"));
  if (flags.given("server-stabilization-time"))
    config.set_server_stabilization_time(flags.text("server-stabilization-time"));
  for (const auto& [flag, set] : {std::pair<const char*, void (schema::AutopilotConfiguration::*)(uint64_t)>{
                                      "max-trailing-logs", &schema::AutopilotConfiguration::set_max_trailing_logs},
                                  {"min-quorum", &schema::AutopilotConfiguration::set_min_quorum}}) {
    if (!flags.given(flag)) continue;
    const Result<uint64_t> value = parse_uint(flags.text(flag));
    if (!value.ok()) co_return usage(context, std::format("-{} \"{}\": expected a number", flag, flags.text(flag)));
    (config.*set)(*value);
  }
  http::Query query;
  query.add("cas", std::to_string(config.modify_index()));
  Result<http::Response> done = co_await context.request("PUT", "/v1/operator/autopilot/configuration",
                                                         std::move(query), schema::write_json(config));
  if (!done.ok()) co_return fail(context, "setting Autopilot configuration", done.error());
  if (trim(done->body) != "true") {
    context.ui().error("Configuration could not be atomically updated, please try again");
    co_return 1;
  }
  context.ui().line("Configuration updated!");
  co_return 0;
}

}  // namespace steppe::cli
