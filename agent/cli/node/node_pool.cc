#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/node/commands.h"
#include "agent/cli/node/pool_file.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"
#include "init/hcl/parser.h"

namespace steppe::cli {

namespace {

std::string pool_table(const google::protobuf::RepeatedPtrField<schema::NodePoolView>& pools) {
  std::vector<Row> rows{{"Name", "Description"}};
  for (const schema::NodePoolView& pool : pools) rows.push_back({pool.name(), pool.description()});
  return table(rows);
}

http::Query page_query(const Flags& flags) {
  http::Query query;
  for (const auto& [flag, parameter] :
       {std::pair{"filter", "filter"}, {"per-page", "per_page"}, {"page-token", "next_token"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  return query;
}

// The one pool of that name, or whose name begins so.
io::Task<Result<schema::NodePoolView>> find_pool(Context& context, std::string prefix) {
  http::Query query;
  query.add("prefix", prefix);
  schema::NodePoolListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/node/pools", std::move(query), &reply, "NodePools"));
  for (const schema::NodePoolView& pool : reply.node_pools()) {
    if (pool.name() == prefix) co_return pool;
  }
  if (reply.node_pools().empty()) {
    co_return Error(Code::kNotFound, std::format("No node pool with prefix \"{}\" found", prefix));
  }
  if (reply.node_pools_size() > 1) {
    co_return Error(Code::kInvalid, "Prefix matched multiple node pools\n\n" + pool_table(reply.node_pools()));
  }
  co_return reply.node_pools(0);
}

constexpr Bytes kLongestPoolFile = Bytes::kib(64);

// node_pool "NAME" { description, meta { ... }, scheduler_configuration { ... } }
class PoolFile {
 public:
  PoolFile(const std::string& path, const std::string& text) : source_{path, text} {}

  Result<schema::NodePoolView> read() {
    const hcl::Body body = hcl::parse_body(source_, diagnostics_);
    schema::NodePoolView pool;
    const hcl::Block* block = nullptr;
    for (const hcl::Block& one : body.blocks) {
      if (one.type == "node_pool" && one.labels.size() == 1 && block == nullptr) block = &one;
      else unexpected(one.header, one.type, "a single block: node_pool \"NAME\" { ... }");
    }
    if (block == nullptr && !diagnostics_.has_errors()) {
      return Error(Code::kInvalid, std::format("{}: there is no block node_pool \"NAME\" {{ ... }}", source_.name));
    }
    if (block != nullptr) read_pool(*block, pool);
    if (diagnostics_.has_errors()) return diagnostics_.to_error();
    return pool;
  }

 private:
  void unexpected(hcl::Range range, std::string_view name, std::string_view expected) {
    diagnostics_.error(source_, range, "Unexpected name", std::format("Found {}, expected {}.", name, expected));
  }

  std::optional<std::string> text_of(const hcl::Attribute& attribute) {
    hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_};
    const std::optional<hcl::Value> value = hcl::evaluate(*attribute.expr, evaluation);
    if (!value) return std::nullopt;
    if (value->kind() == hcl::Kind::kString) return value->string();
    if (value->kind() == hcl::Kind::kBool) return value->boolean() ? "true" : "false";
    unexpected(attribute.name_range, attribute.name, "a text or true or false as its value");
    return std::nullopt;
  }

  void read_pool(const hcl::Block& block, schema::NodePoolView& pool) {
    pool.set_name(block.labels[0].text);
    for (const hcl::Attribute& attribute : block.body.attributes) {
      if (attribute.name == "node_identity_ttl") read_ttl(attribute, pool);
      else if (attribute.name != "description")
        unexpected(attribute.name_range, attribute.name, "description or node_identity_ttl");
      else if (auto text = text_of(attribute)) pool.set_description(*text);
    }
    for (const hcl::Block& part : block.body.blocks) {
      const bool meta = part.type == "meta";
      if (!meta && part.type != "scheduler_config" && part.type != "scheduler_configuration") {
        unexpected(part.header, part.type, "meta or scheduler_configuration");
        continue;
      }
      for (const hcl::Attribute& attribute : part.body.attributes) {
        const std::optional<std::string> text = text_of(attribute);
        if (text && meta) (*pool.mutable_meta())[attribute.name] = *text;
        else if (text) read_scheduler(attribute, *text, *pool.mutable_scheduler_configuration());
      }
    }
  }

  void read_ttl(const hcl::Attribute& attribute, schema::NodePoolView& pool) {
    const Result<Duration> ttl = parse_duration(text_of(attribute).value_or("0s"));
    if (ttl.ok()) pool.set_node_identity_ttl(ttl->count());
    else unexpected(attribute.name_range, attribute.name, "a duration such as \"24h\" as its value");
  }

  void read_scheduler(const hcl::Attribute& attribute, const std::string& text,
                      schema::NodePoolSchedulerConfiguration& out) {
    if (attribute.name == "scheduler_algorithm") out.set_scheduler_algorithm(text);
    else if (attribute.name == "memory_oversubscription_enabled")
      out.set_memory_oversubscription_enabled(text == "true");
    else unexpected(attribute.name_range, attribute.name, "scheduler_algorithm or memory_oversubscription_enabled");
  }

  hcl::Source source_;
  hcl::Diagnostics diagnostics_;
  hcl::Budget budget_;
  hcl::FunctionTable functions_;
};

constexpr std::string_view kExamplePool = R"hcl(node_pool "example" {
  description = "Example node pool"

  # Anything that is good to know of the pool's nodes.
  meta {
    environment = "prod"
    owner       = "sre"
  }
}
)hcl";

}  // namespace

Result<schema::NodePoolView> read_pool_file(const std::string& path, bool json) {
  STEPPE_TRY(const std::string text, read_input_file(path, kLongestPoolFile, Input::kText));
  if (!json) return PoolFile(path, text).read();
  schema::NodePoolView pool;
  STEPPE_TRY_VOID(schema::read_json(text, &pool).wrap(path));
  return pool;
}

io::Task<int> node_pool_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::NodePoolListReply reply;
  Result<> got = co_await context.get_into("/v1/node/pools", page_query(flags), &reply, "NodePools");
  if (!got.ok()) co_return fail(context, "querying node pools", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "node_pools");
  context.ui().line(pool_table(reply.node_pools()));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> node_pool_info(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node-pool>");
  const Result<schema::NodePoolView> pool = co_await find_pool(context, flags.words()[0]);
  if (!pool.ok()) co_return fail(context, "retrieving node pool", pool.error());
  if (flags.on("json")) co_return print_json(context, *pool);
  context.ui().line(key_values({{"Name", pool->name()},
                                {"Description", pool->description()},
                                {"Node Identity TTL", format_duration(Duration(pool->node_identity_ttl()))}}));
  std::vector<Row> meta;
  for (const auto& [key, value] : sorted(pool->meta())) meta.push_back({key, value});
  context.ui().line("\n" + context.ui().bold("Metadata") + "\n" + (meta.empty() ? "No metadata" : key_values(meta)));
  std::vector<Row> scheduler;
  if (pool->has_scheduler_configuration()) {
    const schema::NodePoolSchedulerConfiguration& config = pool->scheduler_configuration();
    scheduler.push_back({"Scheduler Algorithm", config.scheduler_algorithm()});
    if (config.has_memory_oversubscription_enabled()) {
      scheduler.push_back({"Memory Oversubscription Enabled", show_flag(config.memory_oversubscription_enabled())});
    }
  }
  context.ui().line("\n" + context.ui().bold("Scheduler Configuration") + "\n" +
                    (scheduler.empty() ? "No scheduler configuration" : key_values(scheduler)));
  co_return 0;
}

io::Task<int> node_pool_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <input>");
  const Result<schema::NodePoolView> pool = read_pool_file(flags.words()[0], flags.on("json"));
  if (!pool.ok()) co_return usage(context, std::format("Failed to parse input content: {}", pool.error().message()));
  schema::NodePoolUpsertRequest request;
  *request.mutable_pool() = *pool;
  Result<> put = co_await context.put_into("/v1/node/pools", {}, request, nullptr);
  if (!put.ok()) co_return fail(context, "applying node pool", put.error());
  context.ui().line(std::format("Successfully applied node pool \"{}\"!", pool->name()));
  if (pool->node_identity_ttl() != 0 && Duration(pool->node_identity_ttl()) != std::chrono::hours(24))
    context.ui().warn("Warning: node_identity_ttl is stored and has no effect: a node's secret does not expire");
  co_return 0;
}

io::Task<int> node_pool_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node-pool>");
  const std::string& name = flags.words()[0];
  Result<http::Response> gone = co_await context.request("DELETE", "/v1/node/pool/" + http::percent_encode(name), {});
  if (!gone.ok()) co_return fail(context, "deleting node pool", gone.error());
  context.ui().line(std::format("Successfully deleted node pool \"{}\"!", name));
  co_return 0;
}

io::Task<int> node_pool_nodes(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node-pool>");
  const Result<schema::NodePoolView> pool = co_await find_pool(context, flags.words()[0]);
  if (!pool.ok()) co_return fail(context, "retrieving node pool", pool.error());
  const std::string path = std::format("/v1/node/pool/{}/nodes", http::percent_encode(pool->name()));
  if (flags.on("json"))
    co_return co_await print_api(context, "querying nodes", path, page_query(flags), "[*NodeListStub");
  schema::NodeListReply reply;
  Result<> got = co_await context.get_into(path, page_query(flags), &reply, "Nodes");
  if (!got.ok()) co_return fail(context, "querying nodes", got.error());
  if (reply.nodes().empty()) context.ui().line("No nodes");
  else context.ui().line(show_nodes(reply.nodes(), flags.on("verbose")));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> node_pool_jobs(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node-pool>");
  const Result<schema::NodePoolView> pool = co_await find_pool(context, flags.words()[0]);
  if (!pool.ok()) co_return fail(context, "retrieving node pool", pool.error());
  const std::string path = std::format("/v1/node/pool/{}/jobs", http::percent_encode(pool->name()));
  if (flags.on("json"))
    co_return co_await print_api(context, "querying jobs", path, page_query(flags), "[*JobListStub");
  schema::JobListReply reply;
  Result<> got = co_await context.get_into(path, page_query(flags), &reply, "Jobs");
  if (!got.ok()) co_return fail(context, "querying jobs", got.error());
  if (reply.jobs().empty()) context.ui().line("No jobs");
  else context.ui().line(show_jobs(reply.jobs(), context.options().space == "*"));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> node_pool_init(Context& context, const Flags& flags) {
  const std::string path = flags.words().empty() ? "pool.nomad.hcl" : flags.words()[0];
  co_return write_example(context, flags, path, kExamplePool, "node pool");
}

}  // namespace steppe::cli
