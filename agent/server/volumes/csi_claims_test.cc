// A real server with simulated nodes and storage, from seeds: a single-writer volume never has two writers, and no claim
// is stuck, whatever is lost, cut off or restarted. STEPPE_CSI_SEEDS=N runs more seeds.
//
// The nodes are a model of agent/client/volumes/csi_mounts.cc; tests/integration/data/csi.sh runs the real ones.
#include <cstdlib>
#include <format>
#include <map>
#include <set>

#include "agent/schema/csi.pb.h"
#include "agent/server/test_cluster.h"
#include "agent/server/volumes/volume_endpoint.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;
using Answer = Outcome<std::unique_ptr<endpoint::Message>>;

struct SimAlloc {
  bool plugin = false, runs = true, wanted = true, mounted = false, fails = false;
};

struct SimNode {
  std::string id;
  bool powered = true, connected = true;
  std::map<std::string, SimAlloc> allocs = {};
  bool heard() const { return powered && connected; }
};

enum class Operator : uint8_t { kCareful, kDetachesWhatIsOnlySilent };

class CsiWorld final : public endpoint::Caller {
 public:
  CsiWorld(uint64_t seed, Operator who) : cluster_(seed), attaches_(seed % 2 == 0), operator_(who) {
    cluster_.make_keys();
    cluster_.server->reach_nodes_by(*this);
    for (SimNode& node : nodes_) node.id = cluster_.add_node();
    for (SimNode& node : nodes_) scope_.spawn(live(node));
    schema::Job plugin = test_job("plugin", 1, "system");
    auto& config = *plugin.mutable_task_groups(0)->mutable_tasks(0)->mutable_csi_plugin_config();
    config.set_id("sim");
    config.set_type("monolith");
    cluster_.call<Method::kJobRegister>(registration(plugin));
    cluster_.run_for(10s);
    schema::CSIVolumeRequest request;
    schema::CSIVolume& volume = *request.add_volumes();
    volume.set_id("data");
    volume.set_plugin_id("sim");
    volume.add_requested_capabilities()->set_access_mode("single-node-writer");
    volume.mutable_requested_capabilities(0)->set_attachment_mode("file-system");
    cluster_.call<Method::kCSIVolumeRegister>(request);
  }
  ~CsiWorld() override {
    scope_.request_stop();
    cluster_.run(scope_.join());
    cluster_.run(cluster_.server->stop());
  }

  void storm() {
    stormy_ = true;
    for (const char* job : {"a", "b"}) submit(job);
    for (int step = 0; step < 25; ++step) {
      strike(nodes_[cluster_.rng.below(nodes_.size())]);
      cluster_.run_for(1s * static_cast<int>(1 + cluster_.rng.below(45)));
      act_as_operator();
    }
    stormy_ = false;
  }

  // Without an operator: nodes that are back confirm by themselves.
  void expect_recovery() {
    for (SimNode& node : nodes_) node.powered = node.connected = true;
    cluster_.run_for(2min);
    stop("b");
    submit("a");
    cluster_.run_for(3min);
    EXPECT_EQ(writers(), 1);
    EXPECT_EQ(volume().claims_size(), 1);
    stop("a");
    cluster_.run_for(2min);
    EXPECT_EQ(volume().claims_size(), 0);
    EXPECT_TRUE(attached_.empty());
  }

  int most_writers = 0, mounts = 0, detaches = 0;

  io::Task<Answer> call(Method method, const endpoint::Message& message, endpoint::CallContext context) override {
    const schema::CSINodeRequest request = static_cast<const schema::CSINodeRequest&>(message);
    SimNode& node = *std::ranges::find(nodes_, request.node_id(), &SimNode::id);
    STEPPE_CO_TRY_VOID(co_await lag(context.deadline.stop));
    if (!node.heard()) co_return Error(Code::kNotHere, "No path to node");
    if (by_chance(8)) co_return Error(Code::kIo, "the plugin has failed");
    csi::ControllerUnpublish about;  // its node_id is that of ControllerPublish too
    if (method == Method::kClientCSIUnpublish) {
      const auto alloc = node.allocs.find(request.claimant());
      if (alloc != node.allocs.end() && alloc->second.runs) co_return Error(Code::kExists, "it still runs");
      if (alloc != node.allocs.end()) alloc->second.mounted = false;
    } else if (request.method() == "ControllerPublishVolume") {
      csi::ControllerPublish publish;
      EXPECT_TRUE(publish.ParseFromString(request.payload()));
      attached_.insert(publish.node_id());  // a storage system that refuses nothing
    } else if (request.method() == "ControllerUnpublishVolume" && about.ParseFromString(request.payload())) {
      attached_.erase(about.node_id());
    }
    count_writers();
    STEPPE_CO_TRY_VOID(co_await lag(context.deadline.stop));
    if (by_chance(8)) co_return Error(Code::kTimeout, "the answer was lost");
    co_return endpoint::new_reply(method);
  }
  io::Task<Outcome<std::unique_ptr<endpoint::Stream>>> open(Method, const endpoint::Message&,
                                                            endpoint::CallContext) override {
    co_return Error(Code::kUnsupported, "no streams");
  }

 private:
  bool by_chance(uint64_t one_in) { return stormy_ && cluster_.rng.below(one_in) == 0; }
  io::Task<Result<>> lag(std::stop_token stop) {
    return io::sleep_for(cluster_.loop, 1ms * static_cast<int>(cluster_.rng.below(by_chance(6) ? 8000 : 20)),
                         std::move(stop));
  }
  schema::CSIVolume volume() {
    return volumes::find_csi_volume(cluster_.snapshot(), "default", "data").value_or(schema::CSIVolume());
  }

  int writers() const {
    int count = 0;
    for (const SimNode& node : nodes_) {
      if (!node.powered || (attaches_ && !attached_.contains(node.id))) continue;
      for (const auto& [id, alloc] : node.allocs) count += alloc.runs && alloc.mounted ? 1 : 0;
    }
    return count;
  }
  void count_writers() { most_writers = std::max(most_writers, writers()); }

  void submit(const std::string& id) {
    schema::Job job = test_job(id);
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    (*group.mutable_tasks(0)->mutable_env())["VERSION"] = std::to_string(++version_);
    group.mutable_update()->set_max_parallel(0);
    schema::VolumeRequest& block = (*group.mutable_volumes())["data"];
    block.set_type("csi");
    block.set_source("data");
    block.set_access_mode("single-node-writer");
    block.set_attachment_mode("file-system");
    cluster_.call<Method::kJobRegister>(registration(job));
  }
  void stop(const std::string& id) {
    schema::JobDeregisterRequest request;
    request.set_job_id(id);
    request.set_purge(true);
    cluster_.call<Method::kJobDeregister>(request);
  }

  void strike(SimNode& any) {
    const auto mounts_it = [](const SimNode& node) {
      return std::ranges::any_of(node.allocs, [](const auto& one) { return one.second.runs && one.second.mounted; });
    };
    auto* const writer = std::ranges::find_if(nodes_, mounts_it);
    SimNode& node = writer != nodes_.end() && by_chance(2) ? *writer : any;
    const uint64_t what = cluster_.rng.below(9);
    if (what <= 1) node.connected = false;
    if (what == 2) {
      node.powered = false;
      for (auto& [id, alloc] : node.allocs) alloc.mounted = false;
    }
    if (what == 3 || what == 4) any.powered = any.connected = true;
    if (what == 5) submit(by_chance(2) ? "a" : "b");
    if (what == 6) stop(by_chance(2) ? "a" : "b");
    for (auto& [id, alloc] : node.allocs) alloc.fails = alloc.fails || (what == 7 && !alloc.plugin);
    if (what == 8) {
      cluster_.run(cluster_.server->revoke());
      cluster_.server->establish();
    }
  }

  // Does what `volume status` says, where it says so.
  void act_as_operator() {
    const schema::CSIVolume now = volume();
    for (const schema::CSIClaim& claim : now.claims()) {
      if (!volumes::alloc_ended(cluster_.snapshot(), claim.alloc_id())) continue;
      const std::string why = claim_waits_for(cluster_.snapshot(), now, claim);
      EXPECT_NE(why, "");
      const SimNode& node = *std::ranges::find(nodes_, claim.node_id(), &SimNode::id);
      const bool safe = !node.powered || (operator_ == Operator::kDetachesWhatIsOnlySilent && !node.connected);
      if (!safe || !why.contains("`steppe volume detach data " + node.id.substr(0, 8))) continue;
      schema::VolumeRemoveRequest request;
      request.set_id("data");
      request.set_node(node.id);
      cluster_.run(detach(request));
    }
  }
  io::Task<void> detach(schema::VolumeRemoveRequest request) {
    const auto done = co_await cluster_.dispatcher->call<Method::kCSIVolumeUnpublish>(request, cluster_.context());
    detaches += done.ok() ? 1 : 0;
  }

  template <Method M, class Request>
  auto as_node(const SimNode& node, Request& request) {
    request.set_node_id(node.id);
    request.set_secret_id("secret-" + node.id);
    return cluster_.dispatcher->call<M>(request, cluster_.context());
  }

  io::Task<void> live(SimNode& node) {
    io::Scope claims(cluster_.loop);
    while ((co_await io::sleep_for(cluster_.loop, 2s, scope_.token())).ok()) {
      if (!node.heard()) continue;
      schema::NodeUpdateStatusRequest beat;
      beat.set_status("ready");
      (void)co_await as_node<Method::kNodeUpdateStatus>(node, beat);
      co_await follow_allocs(node);
      for (const auto& [id, alloc] : node.allocs) {
        if (alloc.runs && alloc.wanted && !alloc.plugin && !alloc.mounted && claims.running() == 0)
          claims.spawn(mount(node, id));
      }
    }
    co_await claims.join();
  }

  io::Task<void> follow_allocs(SimNode& node) {
    schema::AllocUpdateRequest update;
    schema::CSIPluginReport report;
    for (auto& [id, alloc] : node.allocs) alloc.wanted = false;
    const state::Snapshot snapshot = cluster_.snapshot();
    for (const state::AllocView& view : snapshot.allocs_by_node(NodeId::parse(node.id).value())) {
      if (view.client_terminal()) continue;
      SimAlloc& alloc = node.allocs[view.id().text()];
      alloc.plugin = view.job_id() == "plugin";
      alloc.wanted = !view.terminal();
      const std::string status = alloc.runs ? "running" : alloc.fails ? "failed" : "complete";
      if (status != state::text(view.client_status()) ||
          snapshot.node(view.node_id()).value().status() != state::NodeStatus::kReady) {
        schema::Allocation& told = *update.add_alloc();
        told.set_id(view.id().text());
        told.set_node_id(node.id);
        told.set_client_status(status);
      }
      if (alloc.plugin && alloc.runs) add_plugin(node, view.id().text(), report);
    }
    for (auto& [id, alloc] : node.allocs) {
      if ((!alloc.wanted || alloc.fails) && (!stormy_ || by_chance(4))) alloc.runs = false;  // stopping takes its time
    }
    if (!update.alloc().empty()) (void)co_await as_node<Method::kNodeUpdateAlloc>(node, update);
    (void)co_await as_node<Method::kCSIPluginReport>(node, report);
  }

  void add_plugin(const SimNode& node, const std::string& alloc_id, schema::CSIPluginReport& report) const {
    schema::CSIPluginInstance instance;
    instance.set_plugin_id("sim");
    instance.set_alloc_id(alloc_id);
    instance.set_healthy(true);
    (*report.add_instances() = instance).mutable_controller_info()->set_supports_attach_detach(attaches_);
    (*report.add_instances() = instance).mutable_node_info()->set_id(node.id);
  }

  io::Task<void> mount(SimNode& node, std::string alloc_id) {
    for (auto& [id, other] : node.allocs) {  // CsiMounts::clear_the_way()
      if (other.mounted && other.runs && !other.wanted) co_return;
      if (!other.runs) other.mounted = false;
    }
    schema::CSIClaimRequest request;
    request.set_alloc_id(alloc_id);
    request.set_volume("data");
    const auto claimed = co_await as_node<Method::kCSIVolumeClaim>(node, request);
    if (!claimed.ok() || by_chance(8) || !node.heard() || !node.allocs.at(alloc_id).runs) co_return;
    node.allocs.at(alloc_id).mounted = true;
    ++mounts;
    count_writers();
  }

  TestCluster cluster_;
  io::Scope scope_{cluster_.loop};
  std::array<SimNode, 3> nodes_;
  std::set<std::string> attached_;
  const bool attaches_;  // the controller's detaching a node stops its writes
  const Operator operator_;
  bool stormy_ = false;
  int version_ = 0;
};

TEST(CsiSeeds, NoSecondWriterAndNoStuckClaim) {
  const char* more = std::getenv("STEPPE_CSI_SEEDS");
  const uint64_t seeds = more != nullptr ? std::strtoull(more, nullptr, 10) : 12;
  int mounts = 0, detaches = 0;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    CsiWorld world(seed, Operator::kCareful);
    world.storm();
    world.expect_recovery();
    EXPECT_EQ(world.most_writers, 1);
    mounts += world.mounts;
    detaches += world.detaches;
  }
  std::printf("%d mounts, %d detaches by the operator\n", mounts, detaches);
  EXPECT_GT(mounts, 3 * static_cast<int>(seeds));
  EXPECT_GT(detaches, 0);
}

// The planted bug: a claim is released because its node is silent.
TEST(CsiSeeds, ASecondWriterIsFound) {
  int most = 0;
  for (uint64_t seed = 1; seed <= 41 && most < 2; seed += 2) {
    CsiWorld world(seed, Operator::kDetachesWhatIsOnlySilent);
    world.storm();
    most = world.most_writers;
  }
  EXPECT_GE(most, 2);
}

}  // namespace
}  // namespace steppe::server
