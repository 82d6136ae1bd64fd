#include "agent/server/nodes/node_pool_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/model/validate.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Method;
using endpoint::Outcome;
using state::Snapshot;
using state::Table;
using state::WatchKey;

namespace {

constexpr int64_t kIdentityTtl = std::chrono::nanoseconds(std::chrono::hours(24)).count();
constexpr size_t kMaxDescription = 256;

void show_pool(const schema::NodePool& pool, schema::NodePoolView* out) {
  out->set_name(pool.name());
  out->set_description(pool.description());
  *out->mutable_meta() = pool.meta();
  if (pool.has_scheduler_configuration()) *out->mutable_scheduler_configuration() = pool.scheduler_configuration();
  out->set_node_identity_ttl(pool.node_identity_ttl() == 0 ? kIdentityTtl : pool.node_identity_ttl());
  out->set_create_index(pool.create_index());
  out->set_modify_index(pool.modify_index());
}

Outcome<> check_pool(const schema::NodePoolView& pool) {
  std::vector<std::string> errors;
  if (!is_pool_name(pool.name())) {
    errors.push_back(std::format("invalid name \"{}\", must match regex ^[a-zA-Z0-9-_]{{1,128}}$", pool.name()));
  }
  if (pool.description().size() > kMaxDescription) {
    errors.push_back(std::format("description longer than {}", kMaxDescription));
  }
  const std::string& algorithm = pool.scheduler_configuration().scheduler_algorithm();
  if (!algorithm.empty() && algorithm != "binpack" && algorithm != "spread") {
    errors.push_back(std::format("invalid scheduler algorithm \"{}\": binpack or spread", algorithm));
  }
  if (pool.node_identity_ttl() < 0) errors.emplace_back("node identity TTL must not be negative");
  if (!errors.empty()) {
    return bad_request(std::format("invalid node pool \"{}\": {}", pool.name(), model::join_errors(errors)));
  }
  if (pool.name() == "all" || pool.name() == "default") {
    return bad_request(std::format("modifying node pool \"{}\" is not allowed", pool.name()));
  }
  return {};
}

// A pool goes only once nobody is in it or names it.
Outcome<> check_unused(const Snapshot& snapshot, const std::string& region, const std::string& name) {
  std::vector<std::string> errors;
  bool jobs = false;
  snapshot.each_job("", state::Order::kForward, [&](const state::JobView& job) {
    jobs = job.node_pool() == name && job.status() != state::JobStatus::kDead;
    return !jobs;
  });
  if (jobs) errors.push_back(std::format("node pool \"{}\" has non-terminal jobs in regions: [{}]", name, region));
  bool nodes = false;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    nodes = node.pool() == name;
    return !nodes;
  });
  if (nodes) errors.push_back(std::format("node pool \"{}\" has nodes in regions: [{}]", name, region));
  if (errors.empty()) return {};
  return endpoint::rpc_error(model::join_errors(errors));
}

}  // namespace

io::Task<Outcome<>> make_pool(Core& core, std::string name) {
  if (name.empty() || name == "default" || core.store.snapshot().node_pool(name)) co_return Outcome<>();

  schema::LogNodePoolUpsert command;
  command.add_pools()->set_name(name);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_NODE_POOL_UPSERT, command));
  co_return Outcome<>();
}

bool is_pool_name(std::string_view name) {
  return !name.empty() && name.size() <= 128 && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
  });
}

io::Task<Outcome<>> NodePoolEndpoint::list(const schema::NodePoolRequest& request, const Call& call,
                                           schema::NodePoolListReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kNodePools)};
    reply.clear_node_pools();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::NodePool::descriptor()));
    const std::string& prefix = request.query().prefix();
    const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
    snapshot.each_node_pool(page.reverse() ? "" : prefix, order, [&](const schema::NodePool& pool) {
      if (!pool.name().starts_with(prefix)) return page.reverse();
      if (!call.identity().allows_pool(endpoint::Capability::kNodePoolRead, pool.name())) return true;
      // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): `pool` outlives take()
      if (page.take(pool.name(), [&]() -> const schema::NodePool& { return pool; }))
        show_pool(pool, reply.add_node_pools());
      return !page.done();
    });
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return snapshot.table_index(Table::kNodePools);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodePoolEndpoint::get(const schema::NodePoolRequest& request, const Call& call,
                                          schema::SingleNodePoolReply& reply) {
  if (!call.identity().allows_pool(endpoint::Capability::kNodePoolRead, request.name()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_pool(endpoint::Capability::kNodePoolRead, request.name()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::row(Table::kNodePools, request.name())};
    reply.clear_node_pool();
    const auto pool = snapshot.node_pool(request.name());
    if (!pool) return snapshot.table_index(Table::kNodePools);
    show_pool(*pool, reply.mutable_node_pool());
    return pool->modify_index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodePoolEndpoint::nodes(const schema::NodePoolRequest& request, const Call& call,
                                            schema::NodeListReply& reply) {
  if (!call.identity().allows_pool(endpoint::Capability::kNodePoolRead, request.name()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_pool(endpoint::Capability::kNodePoolRead, request.name()));
  if (!request.query().prefix().empty()) co_return bad_request("prefix argument not allowed");
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kNodes)};
    reply.clear_nodes();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Node::descriptor()));
    const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
    snapshot.each_node({}, order, [&](const state::NodeView& node) {
      if (request.name() != "all" && node.pool() != request.name()) return true;
      if (page.take(node.id().text(), [&] { return shown_node(node); })) {
        node_stub(node.decode(), request.resources(), request.os(), reply.add_nodes());
      }
      return !page.done();
    });
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return snapshot.table_index(Table::kNodes);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodePoolEndpoint::jobs(const schema::NodePoolRequest& request, const Call& call,
                                           schema::JobListReply& reply) {
  if (!call.identity().allows_pool(endpoint::Capability::kNodePoolRead, request.name()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_pool(endpoint::Capability::kNodePoolRead, request.name()));
  if (!request.query().prefix().empty()) co_return bad_request("prefix argument not allowed");
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    const std::string space = request.query().namespace_().empty() ? "default" : request.query().namespace_();
    keys = {WatchKey::whole(Table::kJobs), WatchKey::whole(Table::kJobSummary)};
    reply.clear_jobs();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Job::descriptor(), key_of_job_token));
    const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
    snapshot.each_job("", order, [&](const state::JobView& job) {
      const bool here =
          (space == "*" || job.ns() == space) && call.identity().allows(endpoint::Capability::kListJobs, job.ns());
      if (!here || job.node_pool() != request.name()) return true;
      if (page.take(state::job_key(job.ns(), job.id()), job_token(job), [&] { return job.decode(); })) {
        job_stub(job, request.meta_fields(), reply.add_jobs());
      }
      return !page.done();
    });
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return std::max(snapshot.table_index(Table::kJobs), snapshot.table_index(Table::kJobSummary));
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodePoolEndpoint::upsert(const schema::NodePoolUpsertRequest& request, const Call& call,
                                             schema::GenericReply& reply) {
  if (!call.identity().allows_pool(endpoint::Capability::kNodePoolWrite, request.pool().name()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_pool(endpoint::Capability::kNodePoolWrite, request.pool().name()));
  STEPPE_CO_TRY_VOID(check_pool(request.pool()));
  schema::LogNodePoolUpsert command;
  schema::NodePool& pool = *command.add_pools();
  pool.set_name(request.pool().name());
  pool.set_description(request.pool().description());
  *pool.mutable_meta() = request.pool().meta();
  pool.set_node_identity_ttl(request.pool().node_identity_ttl());
  if (request.pool().has_scheduler_configuration()) {
    *pool.mutable_scheduler_configuration() = request.pool().scheduler_configuration();
  }
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_POOL_UPSERT, command));
  // Tools write back the default that they were shown.
  if (pool.node_identity_ttl() != 0 && pool.node_identity_ttl() != kIdentityTtl) {
    core_.log.warn("NodeIdentityTTL is stored and has no effect: a node's secret does not expire",
                   {{"node_pool", pool.name()}});
  }
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> NodePoolEndpoint::remove(const schema::NodePoolDeleteRequest& request, const Call& call,
                                             schema::GenericReply& reply) {
  if (!call.identity().allows_pool(endpoint::Capability::kNodePoolDelete, request.name()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of_pool(endpoint::Capability::kNodePoolDelete, request.name()));
  const std::string& name = request.name();
  if (name == "all" || name == "default") {
    co_return endpoint::rpc_error(std::format("deleting node pool \"{}\" is not allowed", name));
  }
  STEPPE_CO_TRY_VOID(check_unused(core_.store.snapshot(), core_.settings.region, name));
  schema::LogNodePoolDelete command;
  command.add_names(name);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_POOL_DELETE, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

void NodePoolEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNodePoolList>(&NodePoolEndpoint::list);
  methods.add<Method::kNodePoolGetNodePool>(&NodePoolEndpoint::get);
  methods.add<Method::kNodePoolListNodes>(&NodePoolEndpoint::nodes);
  methods.add<Method::kNodePoolListJobs>(&NodePoolEndpoint::jobs);
  methods.add<Method::kNodePoolUpsertNodePools>(&NodePoolEndpoint::upsert);
  methods.add<Method::kNodePoolDeleteNodePools>(&NodePoolEndpoint::remove);
}

}  // namespace steppe::server
