// Measures `rollout plan` and `machine profile plan` on the leader for 10,000 machines with 20,000 instances of 200
// services. The floor is decoding each node once.
#include <algorithm>
#include <format>

#include "agent/os/profiles/plan.h"
#include "agent/os/rollout/forecast.h"
#include "agent/os/rollout/rows.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"
#include "bench/report/goal.h"
#include "image/sign/authenticode.h"
#include "init/base/assert.h"
#include "init/io/epoll_loop.h"
#include "init/io/scope.h"
#include "init/upgrade/sha256.h"

namespace steppe::bench {
namespace {

constexpr int kNodes = 10'000, kRacks = 250, kJobs = 200, kInstances = 100, kRounds = 3;

void fill(scheduler::TestCluster& cluster) {
  const auto key = sign::PrivateKey::generate(2048);
  const auto certificate = sign::Certificate::self_signed(*key, "bench");
  const std::string trusted = hex(upgrade::sha256(as_bytes(certificate->der())));
  schema::Image image;
  image.set_digest(std::string(64, 'a'));
  image.set_version("2");
  image.set_authenticode(std::string(32, 'b'));
  image.add_signatures(*sign::sign_digest(image.authenticode(), *key, *certificate));
  schema::MachineReport report;
  report.set_version("1");
  report.set_has_slots(true);
  report.add_keys(trusted);
  report.mutable_profile()->add_own_keys("agent.bind_addr");
  server::ItemBatch rows;
  rows.put(tables::kImages, image.digest(), image);
  rows.put(tables::kImageCertificates, trusted, certificate->der());
  for (int i = 0; i < kNodes; ++i) {
    const std::string id = cluster.add_node([&](schema::Node& node) {
      (*node.mutable_meta())["rack"] = std::to_string(i % kRacks);
      for (int j = 0; j < 30; ++j) (*node.mutable_attributes())[std::format("attribute.{}", j)] = "some value";
      node.mutable_node_resources()->mutable_cpu()->set_cpu_shares(2000);
    });
    rows.put(tables::kMachines, id, report);
  }
  schema::LogClusterVersion version;
  version.set_version(2);
  cluster.apply(schema::LOG_CLUSTER_VERSION, version);
  cluster.apply(schema::LOG_ITEMS, rows.command());
  for (int i = 0; i < kJobs; ++i)
    cluster.run(cluster.submit(scheduler::TestCluster::job(std::format("job-{}", i), kInstances)));
}

template <class Work>
double median_seconds(Work work) {
  std::vector<double> times;
  for (int i = 0; i < kRounds; ++i) {
    const MonoTime began = io::system_clock().now();
    work();
    times.push_back(std::chrono::duration<double>(io::system_clock().now() - began).count());
  }
  std::ranges::sort(times);
  return times[kRounds / 2];
}

io::Task<void> count_moves(io::Loop& loop, scheduler::TestCluster& cluster, schema::RolloutSpec spec, int64_t& moves) {
  const auto plan = co_await rollout::forecast(loop, cluster.store(), std::move(spec), {}, cluster.options());
  STEPPE_ASSERT(plan.ok() && plan->skipped().empty());
  moves = 0;
  for (const schema::RolloutBatch& batch : plan->batches()) moves += batch.moves_size();
}

// Returns the seconds for one more profile, with an image, over all machines. Twenty others select ten racks each.
double time_profile_plan(scheduler::TestCluster& cluster) {
  std::map<std::string, std::string> texts;
  const auto plan = [&](const std::string& name, const std::string& header) {
    const profiles::Library library([&](const std::string& id) -> Result<std::string> { return texts.at(id); });
    profiles::Planning planning{cluster.snapshot(), library, {}, name};
    const std::string text =
        std::format("profile \"{0}\" {{\n{1}\n}}\nkernel {{ sysctl = {{ \"vm.{0}\" = 1 }} }}\n", name, header);
    return profiles::plan_apply(planning, {"bench.hcl", text}).value();
  };

  for (int i = 1; i <= 20; ++i) {
    const std::string name = std::format("racks{}", i);
    const profiles::Plan made = plan(name, std::format("select {{ meta = {{ rack = \"{}?\" }} }}", i));
    texts[profiles::text_id(name, 1)] = made.text;
    cluster.apply(schema::LOG_ITEMS, server::ItemBatch().put(tables::kProfiles, name, made.profile).command());
  }

  return median_seconds([&] {
    const profiles::Plan made = plan("all", "image = \"2\"");
    STEPPE_ASSERT(std::ranges::count(made.reply.machines(), "reboot", &schema::ProfileMachine::state) == kNodes);
  });
}

bool run() {
  scheduler::TestCluster cluster;
  fill(cluster);
  const state::Snapshot snapshot = cluster.snapshot();
  const double floor = median_seconds([&] {
    snapshot.each_node({}, state::Order::kForward,
                       [](const state::NodeView& node) { return !node.decode().id().empty(); });
  });
  std::vector<Goal> goals;
  for (const char* at_once : {"1", "1%"}) {
    schema::RolloutSpec spec;
    spec.set_image("2");
    spec.set_max_unavailable(at_once);
    int64_t moves = 0;
    const double took = median_seconds([&] {
      const std::unique_ptr<io::EpollLoop> loop = io::EpollLoop::create(1).value();
      io::start_root(*loop, count_moves(*loop, cluster, spec, moves), [&] { loop->stop(); });
      loop->run();
    });
    goals.push_back({.name = std::format("plan for 10,000 nodes, {} at once, {} moves worked out", at_once, moves),
                     .ours = std::format("{:.2f} s", took),
                     .floor = std::format("{:.2f} s", floor),
                     .ratio = std::format("{:.1f}", took / floor)});
  }

  const double took = time_profile_plan(cluster);
  goals.push_back({.name = "plan of a profile for 10,000 machines, beside 20 others",
                   .ours = std::format("{:.2f} s", took),
                   .floor = std::format("{:.2f} s", floor),
                   .ratio = std::format("{:.1f}", took / floor)});
  return report("rollout", goals);
}

}  // namespace
}  // namespace steppe::bench

int main() { return steppe::bench::run() ? 0 : 1; }
