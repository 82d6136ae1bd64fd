#include <algorithm>
#include <format>

#include "agent/cli/node/commands.h"
#include "agent/cli/node/fleet_view.h"
#include "agent/cli/core/conditions.h"
#include "agent/cli/core/show.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::cli {

namespace {

io::Task<int> list_nodes(Context& context, const Flags& flags) {
  if (flags.on("quiet") && (flags.on("verbose") || flags.on("json"))) co_return usage(context, "-quiet cannot be used with -verbose or -json");
  schema::NodeListReply reply;
  http::Query query;
  if (flags.on("os")) query.add("os", "true");
  if (flags.given("per-page")) query.add("per_page", flags.text("per-page"));
  if (flags.given("page-token")) query.add("next_token", flags.text("page-token"));
  if (flags.given("filter")) query.add("filter", flags.text("filter"));
  if (flags.on("json")) co_return co_await print_api(context, "querying node status", "/v1/nodes", std::move(query), "[*NodeListStub");
  const bool own_version = flags.on("verbose") && context.program() != "nomad";
  if (own_version && !query.has("os")) query.add("os", "true");
  Result<> got = co_await context.get_into("/v1/nodes", std::move(query), &reply, "Nodes");
  if (!got.ok()) co_return fail(context, "querying node status", got.error());
  if (reply.nodes().empty()) {
    context.ui().line("No nodes registered");
    co_return 0;
  }
  if (flags.on("quiet")) {
    for (const schema::NodeListStub& node : reply.nodes()) context.ui().line(node.id());
    co_return 0;
  }
  const bool verbose = flags.on("verbose");
  Row head{"ID", "Node Pool", "DC", "Name", "Class"};
  if (flags.on("os")) head.push_back("OS");
  if (verbose) head.insert(head.end(), {"Address", "Version"});
  head.insert(head.end(), {"Drain", "Eligibility", "Status"});
  if (own_version) head.push_back("Steppe");
  if (flags.on("allocs")) head.push_back("Running Allocs");
  std::vector<Row> rows{head};
  for (const schema::NodeListStub& node : reply.nodes()) {
    Row row{short_id(node.id(), verbose), node.node_pool(), node.datacenter(), node.name(), node.node_class()};
    if (flags.on("os")) row.push_back(node.attributes().contains("os.name") ? node.attributes().at("os.name") : "");
    if (verbose) row.insert(row.end(), {node.address(), node.version()});
    row.insert(row.end(), {show_flag(node.drain()), node.scheduling_eligibility(), node.status()});
    if (own_version) row.push_back(node.attributes().contains("steppe.version") ? node.attributes().at("steppe.version") : "");
    if (flags.on("allocs")) {
      schema::NodeAllocsReply allocs;
      got = co_await context.get_into(std::format("/v1/node/{}/allocations", node.id()), {}, &allocs, "Allocs");
      const auto running = std::ranges::count_if(allocs.allocs(), [](const schema::Allocation& alloc) { return alloc.client_status() == "running"; });
      row.push_back(std::to_string(running));
    }
    rows.push_back(std::move(row));
  }
  // The next request would replace the token of the next page.
  if (context.program() != "nomad" && context.next_token().empty()) co_await add_fleet_columns(context, reply, rows);
  context.ui().line(table(rows));
  tell_next_page(context);
  co_return 0;
}

}  // namespace

io::Task<Result<std::string>> own_node(Context& context) {
  STEPPE_CO_TRY(const std::string body, co_await context.get("/v1/agent/self"));
  json::Reader reader(body);
  for (json::Kind kind = reader.next(); kind != json::Kind::kEnd && kind != json::Kind::kError; kind = reader.next()) {
    if (kind == json::Kind::kKey && reader.text() == "node_id" && reader.next() == json::Kind::kString) co_return std::string(reader.text());
  }
  co_return Error(Code::kNotFound, "the agent is not a client");
}

io::Task<int> node_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  co_return co_await list_nodes(context, flags);
}

io::Task<int> node_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes either one or no arguments");
  if (flags.words().empty() && !flags.on("self")) co_return co_await list_nodes(context, flags);
  Result<std::string> id = Error(Code::kInvalid, "");
  if (flags.on("self")) id = co_await own_node(context);
  else id = co_await find_node(context, flags.words()[0]);
  if (!id.ok() && id.error().code() == Code::kNotFound && !flags.on("self")) co_return usage(context, std::format("No node(s) with prefix \"{}\" found", flags.words()[0]));
  if (!id.ok()) co_return usage(context, id.error().message());
  if (flags.on("json")) co_return co_await print_api(context, "querying node info", "/v1/node/" + *id, {}, "Node");
  const Context::ReadAhead ahead = co_await context.read_ahead({{"/v1/node/" + *id}, {"/v1/node/" + *id + "/allocations"}, read_of_node_conditions(*id)});
  schema::Node node;
  Result<> got = co_await context.get_into("/v1/node/" + *id, {}, &node);
  if (!got.ok()) co_return fail(context, "querying node info", got.error());
  co_return co_await show_node(context, flags, std::move(node));
}

io::Task<int> node_eligibility(Context& context, const Flags& flags) {
  if (flags.on("enable") == flags.on("disable")) co_return misused(context, "Either the '-enable' or '-disable' flag must be set");
  if (flags.words().size() != (flags.on("self") ? 0u : 1u)) co_return misused(context, "Node ID must be specified if -self isn't being used");
  Result<std::string> id = Error(Code::kInvalid, "");
  if (flags.on("self")) id = co_await own_node(context);
  else id = co_await find_node(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  schema::NodeUpdateEligibilityRequest request;
  request.set_node_id(*id);
  request.set_eligibility(flags.on("enable") ? "eligible" : "ineligible");
  schema::NodeUpdateReply reply;
  Result<> put = co_await context.put_into(std::format("/v1/node/{}/eligibility", *id), {}, request, &reply);
  if (!put.ok()) co_return fail(context, "updating scheduling eligibility", put.error());
  context.ui().line(std::format("Node \"{}\" scheduling eligibility set: {} for scheduling", *id, flags.on("enable") ? "eligible" : "ineligible"));
  co_return 0;
}

}  // namespace steppe::cli
