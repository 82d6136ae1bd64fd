// The CPU time of conditions on a leader with 10,000 nodes and 100,000 running allocations: after an election, when idle,
// and for one failure. Time is simulated and the nodes send no heartbeats, so the idle figure holds little else.
#include <cstdio>
#include <ctime>
#include <format>

#include "agent/monitoring/conditions/monitor.h"
#include "agent/server/test_cluster.h"

namespace steppe::bench {
namespace {

constexpr int kNodes = 10'000, kJobs = 100, kInstances = 1000;
constexpr std::chrono::seconds kIdle(120);
constexpr double kMostIdlePercent = 1;

void fill(server::TestCluster& cluster) {
  for (int i = 0; i < kNodes; ++i) cluster.add_node();

  for (int i = 0; i < kJobs; ++i) {
    const schema::Job job = server::test_job(std::format("job-{}", i), kInstances, "batch");
    cluster.call<endpoint::Method::kJobRegister>(server::registration(job));
    cluster.settle();
    for (const schema::Allocation& alloc : cluster.allocs(job.id()))
      cluster.report(alloc.node_id(), alloc.id(), "running");
  }
}

double cpu_ms(server::TestCluster& cluster, Duration simulated) {
  const std::clock_t began = std::clock();
  cluster.run_for(simulated);
  return 1000.0 * static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
}

int run() {
  server::Settings settings;
  settings.heartbeats = {std::chrono::days(1), std::chrono::days(1)};
  settings.gc.interval = std::chrono::days(1);
  settings.update_batch = std::chrono::milliseconds(1);
  server::TestCluster cluster(1, settings);
  fill(cluster);

  conditions::Monitor monitor(cluster.server->core(), [] { return std::vector<server::MemberHealth>(); });
  io::Scope duties(cluster.loop);
  duties.spawn(monitor.run(duties.token()));
  std::printf("%zu allocations, after an election: %.0f ms\n", cluster.snapshot().alloc_count(),
              cpu_ms(cluster, std::chrono::seconds(10)));

  const double idle_percent = cpu_ms(cluster, kIdle) / 10 / static_cast<double>(kIdle.count());
  std::printf("idle: %.4f %% of a core\n", idle_percent);

  const schema::Allocation alloc = cluster.allocs("job-0").front();
  cluster.report(alloc.node_id(), alloc.id(), "failed");
  std::printf("one failure, with its rescheduling: %.1f ms\n", cpu_ms(cluster, std::chrono::seconds(2)));
  const bool noticed = monitor.tracker().active().size() == 1;

  duties.request_stop();
  cluster.run(duties.join());
  return noticed && idle_percent <= kMostIdlePercent ? 0 : 1;
}

}  // namespace
}  // namespace steppe::bench

int main() { return steppe::bench::run(); }
