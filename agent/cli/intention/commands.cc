#include "agent/cli/intention/commands.h"

#include <format>

#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/show.h"
#include "agent/schema/codec.h"
#include "agent/schema/connect.pb.h"
#include "agent/services/catalog/connect.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr const char* kIntentionsPath = "/v1/connect/intentions";
constexpr std::string_view kTwoServices = "This command takes two arguments: <source> <destination>";

io::Task<int> intention_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::IntentionListReply reply;
  const Result<> got = co_await context.get_into(kIntentionsPath, {}, &reply);
  if (!got.ok()) co_return fail(context, "listing intentions", got.error());
  if (flags.on("json")) co_return print_json(context, reply);
  std::vector<Row> rows{{"Source", "Destination", "Action", "Description"}};
  for (const schema::Intention& one : reply.intentions())
    rows.push_back({one.source(), one.destination(), one.action(), one.description()});
  context.ui().line(reply.intentions().empty() ? "No intentions found" : table(rows));
  context.ui().line(std::format("\nWhere no intention matches: {}", reply.default_action()));
  co_return 0;
}

io::Task<int> intention_create(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, kTwoServices);
  if (flags.on("allow") && flags.on("deny")) co_return misused(context, "Give -allow or -deny, not both");
  schema::IntentionWriteRequest request;
  request.set_source(flags.words()[0]);
  request.set_destination(flags.words()[1]);
  request.set_action(flags.on("deny") ? "deny" : "allow");
  request.set_description(flags.text("description"));
  const Result<http::Response> done = co_await context.request("PUT", kIntentionsPath, {}, schema::write_json(request));
  if (!done.ok()) co_return fail(context, "creating the intention", done.error());
  context.ui().line(std::format("Created: {} => {} ({})", request.source(), request.destination(), request.action()));
  for (const std::string& name : flags.words()) {
    http::Query query;
    query.add("provider", "consul");
    query.add("namespace", "*");
    const Result<std::string> found =
        co_await context.get("/v1/service/" + http::percent_encode(name), std::move(query));
    if (name != "*" && found.ok() && trim(*found) == "[]")
      context.ui().warn(std::format("No service \"{}\" is listed now: check the name", name));
  }
  co_return 0;
}

io::Task<int> intention_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, kTwoServices);
  http::Query query;
  query.add("source", flags.words()[0]);
  query.add("destination", flags.words()[1]);
  const Result<http::Response> done = co_await context.request("DELETE", kIntentionsPath, std::move(query));
  if (!done.ok()) co_return fail(context, "deleting the intention", done.error());
  context.ui().line("Intention deleted");
  co_return 0;
}

io::Task<int> intention_check(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, kTwoServices);
  schema::IntentionListReply reply;
  const Result<> got = co_await context.get_into(kIntentionsPath, {}, &reply);
  if (!got.ok()) co_return fail(context, "listing intentions", got.error());
  schema::IntentionSet set;
  set.mutable_intentions()->Swap(reply.mutable_intentions());
  set.set_allows_by_default(reply.default_action() == "allow");
  const bool allowed = catalog::allows_connection(set, flags.words()[0], flags.words()[1]);
  const schema::Intention* deciding = catalog::deciding_intention(set, flags.words()[0], flags.words()[1]);
  context.ui().line(std::format(
      "{} {}", allowed ? "Allowed" : "Denied",
      deciding == nullptr ? "by default: no intention matches"
                          : std::format("by the intention {} => {}", deciding->source(), deciding->destination())));
  co_return allowed ? 0 : 2;
}

}  // namespace

void add_intention_commands(std::vector<Command>& all) {
  add_rows(all, {
                    {"intention", "", "intentions: which services may connect to which"},
                    {"intention check",
                     "<source> <destination>",
                     "say whether a connection is allowed; exit code 2 if not",
                     {},
                     intention_check},
                    {"intention create",
                     "<source> <destination>",
                     "make or replace an intention; either name may be *",
                     {{"allow", kSwitch, "allow connections (the default)"},
                      {"deny", kSwitch, "deny connections, and end those that are open"},
                      {"description", kText, "what it is for"}},
                     intention_create},
                    {"intention delete", "<source> <destination>", "delete an intention", {}, intention_delete},
                    {"intention list", "", "list intentions", {kJson, kTemplate}, intention_list},
                });
}

}  // namespace steppe::cli
