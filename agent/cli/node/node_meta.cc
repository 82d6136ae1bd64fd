#include <algorithm>
#include <format>

#include "agent/cli/core/node_selector.h"
#include "agent/cli/core/show.h"
#include "agent/cli/node/commands.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/fleets.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

constexpr const char* kMetaPath = "/v1/client/metadata";

// -node and -node-id take a name, or the beginning of an id; without them, the agent's own node is meant.
io::Task<Result<std::string>> node_of(Context& context, const Flags& flags) {
  if (!flags.given("node-id") && !flags.given("node")) co_return std::string();
  co_return co_await find_node(context, flags.text("node", flags.text("node-id")));
}

std::string meta_rows(const google::protobuf::Map<std::string, std::string>& meta) {
  std::vector<Row> rows;
  for (const auto& [key, value] : sorted(meta)) rows.push_back({key, value});
  return key_values(rows);
}

std::string meta_change_rows(const google::protobuf::Map<std::string, schema::Value>& changes) {
  std::vector<Row> rows;
  for (const auto& [key, value] : sorted(changes)) rows.push_back({key, value.has_text() ? value.text() : "<unset>"});
  return key_values(rows);
}

io::Task<int> apply_to_many(Context& context, const Flags& flags, schema::NodesMetaRequest request) {
  if (flags.given("node-id")) co_return misused(context, "-node-id cannot be combined with selectors: use -node");
  request.set_dry_run(flags.on("dry-run"));
  schema::NodesMetaReply reply;
  const Result<> done = co_await context.put_into("/v1/nodes/metadata", {}, request, &reply);
  if (!done.ok()) co_return fail(context, "applying dynamic node metadata", done.error());

  std::vector<Row> rows;
  for (const schema::SelectedNode& node : reply.nodes()) {
    const char* when = node.online() ? "now" : "when it returns";
    rows.push_back(
        {node.name(), short_id(node.id(), false), request.dry_run() ? std::format("would be {}", when) : when});
  }
  std::ranges::sort(rows);
  rows.insert(rows.begin(), {"Name", "ID", "Changed"});
  context.ui().line(table(rows));
  co_return 0;
}

}  // namespace

io::Task<int> node_meta_apply(Context& context, const Flags& flags) {
  if (flags.words().empty() && flags.text("unset").empty())
    co_return usage(context, "Must specify -unset or at least 1 key=value pair");
  Result<schema::NodeSelector> selector = read_selector(flags);
  if (!selector.ok()) co_return usage(context, selector.error().message());

  schema::NodeMetaApplyRequest request;
  for (const std::string& pair : flags.words()) {
    if (!is_utf8(pair)) co_return usage(context, "An argument is not text in UTF-8: check the terminal's encoding");
    const size_t equals = pair.find('=');
    (*request.mutable_meta())[pair.substr(0, equals)].set_text(equals == std::string::npos ? ""
                                                                                           : pair.substr(equals + 1));
  }
  const std::string unset = flags.text("unset");
  for (const std::string_view key : split(unset, ',')) {
    if (!key.empty()) (*request.mutable_meta())[std::string(key)].set_null(true);
  }

  if (selector->ByteSizeLong() > 0) {
    schema::NodesMetaRequest many;
    *many.mutable_selector() = *std::move(selector);
    *many.mutable_meta() = request.meta();
    co_return co_await apply_to_many(context, flags, std::move(many));
  }
  if (flags.on("dry-run")) co_return misused(context, "-dry-run needs a selector, such as -node-pool");

  const Result<std::string> node = co_await node_of(context, flags);
  if (!node.ok()) co_return fail(context, "looking up node", node.error());
  request.set_node_id(*node);
  const Result<http::Response> done = co_await context.request("POST", kMetaPath, {}, schema::write_json(request));
  if (!done.ok()) co_return fail(context, "applying dynamic node metadata", done.error());

  schema::NodeMetaReply reply;
  if (schema::read_json(done->body, &reply).ok() && !reply.queued().empty())
    context.ui().line("The node is offline. It gets the change when it returns.");
  co_return 0;
}

io::Task<int> node_meta_read(Context& context, const Flags& flags) {
  const Result<std::string> node = co_await node_of(context, flags);
  if (!node.ok()) co_return fail(context, "looking up node", node.error());
  http::Query query;
  if (!node->empty()) query.add("node_id", *node);
  schema::NodeMetaReply reply;
  const Result<> got = co_await context.get_into(kMetaPath, std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "reading dynamic node metadata", got.error());
  if (flags.on("json")) co_return print_json(context, reply);

  context.ui().line(context.ui().bold("All Meta") + "\n" + meta_rows(reply.all()) + "\n\n" +
                    context.ui().bold("Dynamic Meta") + "\n" + meta_change_rows(reply.dynamic()) + "\n\n" +
                    context.ui().bold("Static Meta") + "\n" + meta_rows(reply.static_()));
  if (!reply.queued().empty())
    context.ui().line("\n" + context.ui().bold("Queued Until the Node Returns") + "\n" +
                      meta_change_rows(reply.queued()));
  co_return 0;
}

}  // namespace steppe::cli
