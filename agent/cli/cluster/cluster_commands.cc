#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/cluster/browser.h"
#include "agent/cli/cluster/commands.h"
#include "agent/cli/cluster/job_overview.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/node/commands.h"
#include "agent/cli/tenancy/commands.h"
#include "agent/cli/core/show.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/value.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/json/reader.h"

namespace steppe::cli {

io::Task<int> deployment_list(Context& context, const Flags& flags) {
  if (flags.words().size() > 0) co_return misused(context, kNoArguments);
  schema::DeploymentListReply reply;
  http::Query query;
  if (flags.given("filter")) query.add("filter", flags.text("filter"));
  if (flags.on("json")) co_return co_await print_api(context, "retrieving deployments", "/v1/deployments", std::move(query), "[*Deployment");
  Result<> got = co_await context.get_into("/v1/deployments", std::move(query), &reply, "Deployments");
  if (!got.ok()) co_return fail(context, "retrieving deployments", got.error());
  if (reply.deployments().empty()) {
    context.ui().line("No deployments found");
    co_return 0;
  }
  std::vector<Row> rows{{"ID", "Job ID", "Job Version", "Status", "Description"}};
  for (const schema::Deployment& deployment : reply.deployments()) {
    rows.push_back({short_id(deployment.id(), flags.on("verbose")), deployment.job_id(), std::to_string(deployment.job_version()), deployment.status(), deployment.status_description()});
  }
  context.ui().line(table(rows));
  co_return 0;
}

io::Task<int> deployment_status(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return co_await deployment_list(context, flags);
  if (flags.words().size() > 1) co_return misused(context, "This command takes one argument: <deployment id>");
  Result<std::string> id = co_await find_deployment(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  if (flags.on("monitor")) {
    context.ui().line(std::format("{}: Monitoring deployment \"{}\"", date(context.now_ns()), short_id(*id, flags.on("verbose"))));
    co_return co_await watch_deployment(context, *id, flags.on("verbose"));
  }
  if (flags.on("json")) co_return co_await print_api(context, "retrieving deployment", "/v1/deployment/" + *id, {}, "Deployment");
  schema::Deployment found;
  Result<> got = co_await context.get_into("/v1/deployment/" + *id, {}, &found);
  if (!got.ok()) co_return fail(context, "retrieving deployment", got.error());
  context.ui().line(show_deployment(found, flags.on("verbose"), true));
  co_return 0;
}

io::Task<int> server_members(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> answer = co_await get_data(context, "/v1/agent/members", {}, "ServerMembers");
  if (!answer.ok()) co_return fail(context, "querying servers", answer.error());
  std::map<std::string, std::string> leaders;  // by region
  for (const gotemplate::Value& member : list_in(*answer, "Members")) {
    const std::string region = text_in(field(member, "Tags"), "region");
    if (text_in(member, "Status") == "left" || leaders.contains(region)) continue;
    http::Query query;
    query.add("region", region);
    const Result<std::string> leader = co_await context.get("/v1/status/leader", std::move(query));
    leaders[region] = leader.ok() ? std::string(trim(*leader)) : "";
  }
  std::vector<gotemplate::Value> members = list_in(*answer, "Members");
  std::ranges::sort(members, {}, [](const gotemplate::Value& member) { return text_in(member, "Name"); });
  const bool verbose = flags.on("verbose") || flags.on("detailed");
  std::vector<Row> rows{{"Name", "Address", "Port", "Status", "Leader", "Raft Version", "Build", "Datacenter", "Region"}};
  const bool own_version = context.program() != "nomad";
  if (own_version) rows[0].push_back("Steppe");
  if (verbose) {
    rows[0].insert(rows[0].begin() + 5, "Protocol");
    rows[0].push_back("Tags");
  }
  for (gotemplate::Value& member : members) {
    const auto tag = [&](std::string_view name) { return text_in(field(member, "Tags"), name); };
    const std::string leads = show_flag(leaders[tag("region")] == std::format("\"{}:{}\"", text_in(member, "Addr"), tag("port")));
    Row row{text_in(member, "Name"), text_in(member, "Addr"), std::to_string(number_in(member, "Port")), text_in(member, "Status"), leads, tag("raft_vsn"), tag("build"), tag("dc"), tag("region")};
    if (own_version) row.push_back(tag("steppe_version"));
    if (verbose) {
      std::vector<std::string> tags;
      for (const auto& [name, value] : map_in(member, "Tags")) tags.push_back(std::format("{}={}", name, value.text() == nullptr ? "" : *value.text()));
      row.insert(row.begin() + 5, std::to_string(number_in(member, "ProtocolCur")));
      row.push_back(join(tags, ","));
    }
    rows.push_back(std::move(row));
    if (!flags.on("json")) continue;
    gotemplate::Record record = *member.record();
    for (auto& [name, value] : record.fields) {
      if (name != "Tags" || value.map() == nullptr) continue;
      gotemplate::Map tags = *value.map();
      tags.entries["Leader"] = leads;
      value = std::move(tags);
    }
    member = std::move(record);
  }
  if (flags.on("json")) co_return print_value(context, members);
  context.ui().line(table(rows));
  co_return 0;
}

namespace {

// What a search found by one id: the kind of thing, or why it is not one.
Result<std::string> kind_of_match(const std::string& id, const schema::SearchReply& found) {
  std::vector<std::string> exact, one;
  std::string list;
  bool several = false;
  for (const auto& [kind, matches] : sorted(found.matches())) {
    if (matches.items().empty()) continue;
    if (matches.items(0) == id) exact.push_back(kind);
    else if (matches.items_size() == 1) one.push_back(kind);
    else several = true;
    std::string title = kind;
    title[0] = static_cast<char>(title[0] - 'a' + 'A');
    list += std::format("\n\n{}:\n{}", title, join({matches.items().begin(), matches.items().end()}, ", "));
  }
  if (exact.size() == 1) return exact[0];
  if (exact.empty() && !several && one.size() == 1) return one[0];
  if (list.empty()) return Error(Code::kNotFound, std::format("Unable to resolve ID: \"{}\"", id));
  return Error(Code::kInvalid, std::format("Multiple matches found for id \"{}\"{}", id, list));
}

}  // namespace

// Whatever the id names: a job, a node, an allocation, an evaluation or a deployment.
io::Task<int> status(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return co_await job_status(context, flags);
  const std::string& id = flags.words().back();
  schema::SearchRequest request;
  request.mutable_query()->set_prefix(id);
  request.set_context("all");
  schema::SearchReply found;
  Result<> put = co_await context.put_into("/v1/search", {}, request, &found);
  if (!put.ok()) co_return fail(context, "querying search with id", put.error());

  // An application often shares its name with its namespace or its volume.
  const auto jobs = found.matches().find("jobs");
  const bool names_job = context.program() != "nomad" && jobs != found.matches().end() && std::ranges::contains(jobs->second.items(), id);
  const Result<std::string> kind = names_job ? Result<std::string>(std::string("jobs")) : kind_of_match(id, found);
  if (!kind.ok()) co_return usage(context, kind.error().message());
  if (*kind == "jobs") {
    co_await print_overview(context, flags);
    co_return co_await job_status(context, flags);
  }
  if (*kind == "allocs") co_return co_await alloc_status(context, flags);
  if (*kind == "nodes") co_return co_await node_status(context, flags);
  if (*kind == "evals") co_return co_await eval_status(context, flags);
  if (*kind == "deployment") co_return co_await deployment_status(context, flags);
  if (*kind == "namespaces") co_return co_await namespace_status(context, flags);
  if (*kind == "quotas") co_return co_await quota_status(context, flags);
  if (*kind == "node_pools") co_return co_await node_pool_info(context, flags);
  co_return usage(context, std::format("Unable to resolve ID: \"{}\"", id));
}

// Prints and opens the page of the web UI that shows something.
io::Task<int> web_address(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes no or one optional argument, [<identifier>]");
  std::string url = co_await context.public_address();
  while (url.ends_with('/')) url.pop_back();
  if (!flags.words().empty()) {
    const std::string& id = flags.words()[0];
    schema::SearchRequest request;
    request.mutable_query()->set_prefix(id);
    request.set_context("all");
    schema::SearchReply found;
    const Result<> put = co_await context.put_into("/v1/search", {}, request, &found);
    if (!put.ok()) co_return fail(context, "querying search with id", put.error());
    const Result<std::string> kind = kind_of_match(id, found);
    if (!kind.ok()) co_return usage(context, kind.error().message());
    static const std::map<std::string, std::string, std::less<>> kPages{{"jobs", "jobs"}, {"nodes", "clients"}, {"allocs", "allocations"}};
    const auto page = kPages.find(*kind);
    if (page == kPages.end()) co_return usage(context, std::format("Unable to resolve ID: \"{}\"", id));
    url += std::format("/ui/{}/{}", page->second, found.matches().at(*kind).items(0));
    if (*kind == "jobs" && !context.options().space.empty()) url += "@" + context.options().space;
  }
  http::Query query = in_space(context.options().space);
  if (!context.options().region.empty()) query.add("region", context.options().region);
  if (flags.on("authenticate")) {
    const Result<http::Response> made = co_await context.request("POST", "/v1/acl/token/onetime", {});
    if (!made.ok()) co_return fail(context, "creating one-time token", made.error());
    json::Reader reader(made->body);
    for (json::Kind kind = reader.next(); kind != json::Kind::kEnd && kind != json::Kind::kError; kind = reader.next()) {
      if (kind == json::Kind::kKey && reader.text() == "OneTimeSecretID" && reader.next() == json::Kind::kString) query.add("ott", std::string(reader.text()));
    }
  }
  const std::string text = query.text();
  if (!text.empty()) url += "?" + text;
  context.ui().line("URL for web UI: " + url);
  if (!flags.on("show-url")) open_in_browser(context.environment(), url);
  co_return 0;
}

io::Task<int> version(Context& context, const Flags&) {
  // Programs that call us `nomad` read the version from the first line.
  if (context.program() == "nomad") context.ui().line(std::format("Nomad v{}\nSteppe v{}", kNomadVersion, program_version()));
  else context.ui().line(std::format("Steppe v{} (answers as Nomad v{})", program_version(), kNomadVersion));
  co_return 0;
}

io::Task<int> system_gc(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  Result<http::Response> response = co_await context.request("PUT", "/v1/system/gc", {});
  if (!response.ok()) co_return fail(context, "running system garbage-collection", response.error());
  co_return 0;
}

io::Task<int> system_reconcile(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  Result<http::Response> response = co_await context.request("PUT", "/v1/system/reconcile/summaries", {});
  if (!response.ok()) co_return fail(context, "running system summary reconciliation", response.error());
  co_return 0;
}

}  // namespace steppe::cli
