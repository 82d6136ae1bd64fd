// `operator debug` asks only the routes that are listed here. None of them gives a job's text, a variable or a token.
#include <algorithm>
#include <format>
#include <ranges>

#include "agent/cli/core/node_lookup.h"
#include "agent/cli/debug/commands.h"
#include "agent/cli/debug/debug_archive.h"
#include "init/io/path_file.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

constexpr std::pair<const char*, const char*> kDebugParts[] = {
    {"agent/configuration", "/v1/agent/self"},
    {"agent/log", "/v1/agent/log"},
    {"cluster/health", "/v1/conditions"},
    {"cluster/servers", "/v1/agent/members"},
    {"cluster/members", "/v1/cluster/members"},
    {"cluster/raft", "/v1/operator/raft/configuration"},
    {"cluster/autopilot", "/v1/operator/autopilot/health"},
    {"cluster/scheduler", "/v1/operator/scheduler/configuration"},
    {"cluster/nodes", "/v1/nodes"},
    {"cluster/machines", "/v1/machines"},
    {"cluster/profiles", "/v1/profiles"},
    {"cluster/rollouts", "/v1/rollouts"},
};
constexpr const char* kDebugLists[] = {"jobs", "allocations", "deployments", "evaluations"};
constexpr const char* kMachineParts[] = {"info", "slots", "disks", "mounts", "services", "time"};

// A server without a leader answers from its own state.
http::Query from_any_server() {
  http::Query query = in_space("*");
  query.add("stale", "true");
  return query;
}

io::Task<void> capture_part(DebugArchive& archive, std::string name, std::string path, http::Query query) {
  (void)co_await archive.capture(std::move(name), std::move(path), std::move(query));
}

io::Task<void> capture_cluster(Context& context, DebugArchive& archive) {
  http::Query newest = from_any_server();
  newest.add("per_page", "1000");
  newest.add("reverse", "true");

  io::Scope parts(context.loop());
  for (const auto& [name, path] : kDebugParts) parts.spawn(capture_part(archive, name, path, from_any_server()));
  for (const std::string list : kDebugLists)
    parts.spawn(capture_part(archive, "cluster/" + list, "/v1/" + list, newest));
  co_await parts.join();
}

// This read fails without a leader, which the archive's summary then says too.
io::Task<void> check_leader(Context& context, DebugArchive& archive) {
  const Result<> led = co_await archive.capture("cluster/node-pools", "/v1/node/pools");
  if (!led.ok()) context.ui().warn("The archive may be outdated or incomplete: " + led.error().message());
}

io::Task<void> capture_node(DebugArchive& archive, std::string id) {
  const std::string folder = std::format("nodes/{:.8}/", id), node = "/v1/node/" + id;
  co_await capture_part(archive, folder + "node", node, from_any_server());

  http::Query on_node;
  on_node.add("node_id", id);
  const Result<> answers = co_await archive.capture(folder + "log", "/v1/agent/log", on_node);
  if (!answers.ok()) co_return;

  co_await capture_part(archive, folder + "stats", "/v1/client/stats", on_node);
  if (!archive.answer("cluster/machines").contains(id)) co_return;

  const std::string machine_folder = folder + "machine/", machine = node + "/machine/";
  for (const char* part : kMachineParts) co_await capture_part(archive, machine_folder + part, machine + part, {});

  http::Query all_sources;
  all_sources.add("origins", "true");
  co_await capture_part(archive, machine_folder + "config", machine + "config", all_sources);

  http::Query lines;
  lines.add("lines", "5000");
  for (const char* part : {"dmesg", "logs"})
    co_await capture_part(archive, machine_folder + part, machine + part, lines);
}

// Nodes that a condition names come first.
io::Task<Result<std::vector<std::string>>> nodes_to_capture(Context& context, const DebugArchive& archive,
                                                            const Flags& flags) {
  STEPPE_CO_TRY(const gotemplate::Value listed,
                read_api_data(archive.answer("cluster/nodes"), "[*NodeListStub", DataUse::kTemplate));
  STEPPE_CO_TRY(const int64_t most, flags.count("max-nodes", 10));

  std::vector<model::NamedNode> nodes;
  for (const gotemplate::Value& node : listed.list() != nullptr ? *listed.list() : gotemplate::List()) {
    nodes.push_back({text_in(node, "ID"), text_in(node, "Name"), text_in(node, "Status") == "down",
                     static_cast<uint64_t>(number_in(node, "CreateIndex"))});
  }

  std::vector<std::string> ids;
  const std::string named = flags.text("node-id", "all");
  for (const auto part : std::views::split(named, ',')) {
    const model::NodeWord word{.text = std::string_view(part), .min_id_prefix = 1};
    if (word.text == "all") {
      for (const model::NamedNode& node : nodes) ids.push_back(node.id);
      continue;
    }

    const std::vector<std::string> meant = co_await nodes_meant(context, nodes, word);
    if (meant.empty())
      co_return Error(Code::kNotFound,
                      std::format("no node has the name or id \"{}\"; `node status` lists them", word.text));
    ids.insert(ids.end(), meant.begin(), meant.end());
  }

  std::ranges::stable_partition(ids,
                                [&](const std::string& id) { return archive.answer("cluster/health").contains(id); });
  if (most > 0 && std::ssize(ids) > most) ids.resize(static_cast<size_t>(most));
  co_return ids;
}

io::Task<void> capture_nodes(DebugArchive& archive, std::vector<std::string>& left) {
  while (!left.empty()) {
    std::string id = std::move(left.back());
    left.pop_back();
    co_await capture_node(archive, std::move(id));
  }
}

io::Task<int> operator_debug(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  DebugArchive archive(context);
  const Result<> reached = co_await archive.capture("agent/metrics", "/v1/metrics");
  if (!reached.ok()) co_return fail(context, "querying the agent", reached.error());
  co_await capture_cluster(context, archive);
  co_await check_leader(context, archive);

  Result<std::vector<std::string>> nodes = co_await nodes_to_capture(context, archive, flags);
  if (!nodes.ok()) co_return fail(context, "choosing nodes", nodes.error());

  constexpr int kNodesAtOnce = 10;
  const size_t count = nodes->size();
  io::Scope workers(context.loop());
  for (int i = 0; i < kNodesAtOnce; ++i) workers.spawn(capture_nodes(archive, *nodes));
  co_await workers.join();

  const std::string folder = std::format("steppe-debug-{}", context.now_ns() / 1'000'000'000);
  std::string path = flags.text("output", ".");
  if (io::kind_of_path(path) == io::PathKind::kDirectory) path += std::format("/{}.tar.gz", folder);
  const Result<> written = io::create_path(path, archive.pack(folder), io::Readers::kOwner);
  if (!written.ok()) co_return fail(context, "writing the archive", written.error());

  context.ui().line(
      std::format("Wrote {}, with details of {} node(s). Tokens, keys and passwords are removed.\nNames, addresses and "
                  "error messages are not, so read it before you publish it.",
                  path, count));
  if (archive.failures() > 0)
    context.ui().line(std::format("{} part(s) could not be read. Its summary.txt says why.", archive.failures()));
  co_return 0;
}

}  // namespace

void add_debug_command(std::vector<Command>& all) {
  all.push_back({"operator debug",
                 "",
                 "write an archive for a bug report",
                 {{"output", kText, "the archive's path, or a directory for it"},
                  {"node-id", kText, "names or ids of the nodes to examine, separated by commas (all)"},
                  {"max-nodes", kText, "examine at most this many nodes, or all with 0 (10)"}},
                 operator_debug});
}

}  // namespace steppe::cli
