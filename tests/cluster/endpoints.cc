#include "tests/cluster/endpoints.h"

#include <format>

#include "agent/client/services/reporter.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cluster {

using namespace std::chrono_literals;

std::string find_stale_endpoint(const state::Snapshot& snapshot, const schema::CatalogWatchReply& listed) {
  for (const schema::ServiceSet& set : listed.sets()) {
    if (set.services().empty() || set.of_agent()) continue;
    const auto alloc = snapshot.alloc(*AllocId::parse(set.id()));
    if (!alloc || alloc->terminal()) return std::format("the endpoint of {} outlives its allocation", set.id());
    const auto node = snapshot.node(alloc->node_id());
    if (!node || node->status() == state::NodeStatus::kDown)
      return std::format("the endpoint of {} outlives its node", set.id());
  }
  return {};
}

io::Task<void> Endpoints::serve(SimNode& node, std::shared_ptr<SimNode::Program> program) {
  const std::stop_token stop = program->scope.token();
  schema::Node own;
  own.set_id(node.node_id());
  own.set_secret_id(node.node_secret());
  SeededRng jitter(static_cast<uint64_t>(program->loop.now().ns));
  client::Reporter reporter(program->loop, jitter, *program->router, {}, "global");
  catalog::NodeCopy copy(
      program->loop, jitter, *program->router, {},
      {"global", [&own]() -> const schema::Node& { return own; }, [&reporter] { reporter.repeat_all(); }});
  (void)copy.get();
  served_[node.ip()].copy = &copy;
  io::Scope scope(program->loop);
  scope.spawn(reporter.run([&own]() -> const schema::Node& { return own; }, stop));
  scope.spawn(copy.run(stop));
  std::set<std::string> reported;
  // This task ends with its node, which outlives `this`.
  const World& world = world_;
  while ((co_await io::sleep_for(program->loop, 300ms, stop)).ok()) {
    for (const auto& [id, process] : world.ground.running()) {
      if (process.node != node.ip() || !reported.insert(id).second) continue;
      schema::ServiceSet set;
      set.set_id(id);
      set.add_services()->set_name(process.job);
      reporter.set(set);
    }
  }
  co_await scope.join();
}

io::Task<void> Endpoints::judge(SimServer& server) {
  const World::Door door = World::door_of(server);
  const state::Snapshot before = server.replica().snapshot();
  schema::CatalogWatchRequest request;
  request.mutable_query()->set_allow_stale(true);
  request.set_node_id(world_.nodes[0]->node_id());
  request.set_secret_id(world_.nodes[0]->node_secret());
  endpoint::CallContext context{.home = door.loop,
                                .peer = {endpoint::CertificateRole::kServer, ""},
                                .deadline = io::Deadline::in(*door.loop, 1s)};
  const auto listed = co_await door.router->call<endpoint::Method::kCatalogWatch>(request, std::move(context));
  if (!listed.ok() || (*listed)->meta().index() != before.index()) co_return;
  judged += std::ranges::count_if((*listed)->sets(), [](const auto& set) { return !set.job_id().empty(); });
  if (const std::string stale = find_stale_endpoint(before, **listed); !stale.empty())
    world_.violate(std::format("on {}, {}", server.ip(), stale));
}

io::Task<void> Endpoints::watch() {
  io::Scope judging(world_.loop);
  while (!over) {
    for (const auto& node : world_.nodes) {
      if (!node->up() || served_[node->ip()].program.lock() == node->program()) continue;
      served_[node->ip()] = {node->program()};
      node->program()->scope.spawn(serve(*node, node->program()));
    }
    for (const auto& server : world_.servers) {
      if (server->up() && server->program()->begun) judging.spawn(judge(*server));
    }
    (void)co_await io::sleep_for(world_.loop, 200ms, {});
  }
  co_await judging.join();
}

std::string Endpoints::unrest() const {
  std::set<std::string> running;
  for (const auto& [id, process] : world_.ground.running()) running.insert(id);
  for (const auto& node : world_.nodes) {
    const auto served = served_.find(node->ip());
    const bool follows = node->up() && served != served_.end() && served->second.program.lock() == node->program();
    const catalog::Catalog* copy = follows && served->second.copy != nullptr ? served->second.copy->get() : nullptr;
    if (copy == nullptr) return node->ip() + " has no copy of the catalogue";
    std::set<std::string> listed;
    copy->each_endpoint([&](const catalog::Endpoint& endpoint) {
      if (!endpoint.set->of_agent()) listed.insert(endpoint.set->id());
    });
    if (listed != running)
      return std::format("{} knows {} endpoints, and {} allocations run", node->ip(), listed.size(), running.size());
  }
  return {};
}

}  // namespace steppe::cluster
