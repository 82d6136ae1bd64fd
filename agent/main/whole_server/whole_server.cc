#include "agent/main/whole_server/whole_server.h"

#include "agent/content/store/service.h"
#include "agent/folders/folder_endpoint.h"
#include "agent/monitoring/conditions/condition_endpoint.h"
#include "agent/monitoring/metrics/fleet_readings.h"
#include "agent/monitoring/node_loss/prediction.h"
#include "agent/monitoring/notifications/notifier.h"
#include "agent/monitoring/overview/overview_endpoint.h"
#include "agent/os/power/power_endpoint.h"
#include "agent/os/profiles/keeper.h"
#include "agent/server/addresses/address_endpoint.h"
#include "agent/server/backups/backup_endpoint.h"
#include "agent/server/backups/restore_planner.h"
#include "agent/server/enrollment/enrollment_endpoint.h"
#include "agent/server/enrollment/member_duties.h"
#include "agent/server/hosts/host_methods.h"
#include "agent/server/ingress/route_keeper.h"
#include "agent/server/logs/cluster_search.h"
#include "agent/server/logs/failure_endpoint.h"
#include "agent/server/membership/raft_endpoint.h"
#include "agent/server/membership/snapshot_endpoint.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/server/rebalance/rebalancer.h"
#include "agent/server/restarts/restarter.h"
#include "agent/server/rights/denial_reporter.h"
#include "agent/server/snapshots/scheduled_snapshots.h"

namespace steppe::agent {
namespace {

server::SnapshotContent capture_snapshot(server::Replica& replica) {
  const state::Snapshot snapshot = replica.snapshot();
  const schema::SnapshotFileHead head = server::SnapshotEndpoint(replica, replica.core().loop).head_of(snapshot);

  const auto from_start = [head, snapshot] {
    return [file = std::make_shared<server::SnapshotFileWriter>(head, snapshot)] { return file->next(); };
  };
  return {head.cluster_id(), head.index(), from_start};
}

io::Task<Result<schema::NodeLoss>> predict_node_loss(server::Replica& replica, std::string node_id) {
  return node_loss::predict(replica.core().loop, replica.core().store, replica.member_health(), std::move(node_id));
}

class AssembledServer final : public WholeServer {
 public:
  explicit AssembledServer(Parts parts) : parts_(std::move(parts)) {
    endpoint::Dispatcher& dispatcher = parts_.dispatcher;
    replica_.reach_nodes_by(parts_.nodes);
    replica_.add_methods(dispatcher);
    operators_.add_methods(dispatcher);
    server::serve_enrollment(core_, dispatcher);
    server::serve_hosts(replica_, dispatcher);

    server::serve_log_search(core_, parts_.nodes, dispatcher);
    server::serve_fleet_readings(core_, parts_.nodes, dispatcher);
    failures_.add_methods(dispatcher);
    snapshots_.add_methods(dispatcher);
    backups_.add_methods(dispatcher);
    conditions_.add_methods(dispatcher);
    notifier_.add_methods(dispatcher);
    overviews_.add_methods(dispatcher);
    folders_.add_methods(dispatcher);
    restarter_.add_methods(dispatcher);
    rebalancer_.add_methods(dispatcher);
    denials_.add_methods(dispatcher);
    ingress_.add_methods(dispatcher);
    addresses_.add_methods(dispatcher);
    rollouts_.add_methods(dispatcher);
  }

  io::Task<Result<>> start() override {
    STEPPE_CO_TRY_VOID(co_await replica_.start());
    members_.start();
    rollouts_.start();
    content_.start();

    const std::stop_token stop = duties_.token();
    duties_.spawn(watch_elections());
    duties_.spawn(monitor_.run(stop));
    duties_.spawn(notifier_.run(stop));
    duties_.spawn(submitters_.run(stop));
    duties_.spawn(restarter_.run(stop));
    duties_.spawn(rebalancer_.run(stop));
    duties_.spawn(denials_.run(stop));
    duties_.spawn(ingress_.run(stop));
    duties_.spawn(failures_.run(stop));
    duties_.spawn(snapshots_.run(stop));
    duties_.spawn(backup_duty_.run(stop));
    co_return Result<>();
  }

  io::Task<void> stop() override {
    members_.request_stop();
    rollouts_.request_stop();
    power_->request_stop();
    content_.request_stop();
    duties_.request_stop();

    // That ends the commits which duties wait for.
    co_await replica_.stop();
    co_await members_.join();
    co_await rollouts_.join();
    co_await content_.join();
    co_await duties_.join();
  }

  conditions::Monitor& monitor() override { return monitor_; }
  rollout::Service& rollouts() override { return rollouts_; }

 private:
  io::Task<void> watch_elections() {
    const io::Deadline until_stop{.stop = duties_.token()};
    while (true) {
      const raft::NodeMetrics now = replica_.metrics();
      if (replica_.leader() != nullptr && !now.planned_term) monitor_.note_leader(now.engine.term);
      const Result<> changed = co_await replica_.changed().wait(until_stop);
      if (!changed.ok()) co_return;
    }
  }

  const Parts parts_;
  server::Replica& replica_ = parts_.replica;
  server::Core& core_ = replica_.core();
  server::RaftEndpoint operators_{replica_, core_.loop};
  server::MemberDuties members_{replica_, parts_.pool, parts_.dispatcher};

  server::FailureEndpoint failures_{core_};
  server::ScheduledSnapshots snapshots_{core_, parts_.network, parts_.server_dir,
                                        std::bind_front(capture_snapshot, std::ref(replica_))};
  server::BackupContext backup_context_{core_, parts_.nodes, parts_.network, parts_.server_dir,
                                        std::bind_front(capture_snapshot, std::ref(replica_))};
  server::BackupDuty backup_duty_{backup_context_};
  server::RestorePlanner restores_{backup_context_, backup_duty_};
  server::BackupEndpoint backups_{backup_context_, backup_duty_};
  content::Service content_{core_, parts_.reach, parts_.nodes, parts_.dispatcher};

  conditions::Monitor monitor_{core_, [this] { return replica_.member_health(); }, parts_.exposure};
  conditions::ConditionEndpoint conditions_{core_, monitor_, std::bind_front(predict_node_loss, std::ref(replica_))};
  notifications::Notifier notifier_{core_, monitor_,
                                    std::bind_front(notifications::send_post, std::ref(core_.loop),
                                                    std::ref(parts_.network), std::ref(core_.rng), core_.find_service)};
  overview::Submitters submitters_{core_};
  overview::OverviewEndpoint overviews_{core_, submitters_, [this] { return replica_.member_health(); }};
  folders::FolderEndpoint folders_{core_, monitor_, parts_.nodes};
  restarts::Restarter restarter_{core_, parts_.nodes};
  rebalance::Rebalancer rebalancer_{core_};
  rights::DenialReporter denials_{core_, parts_.nodes};
  addresses::AddressEndpoint addresses_{core_, parts_.nodes};
  ingress::RouteKeeper ingress_{core_, parts_.nodes, parts_.network};

  rollout::Service rollouts_{replica_, parts_.reach, parts_.images_dir, profiles::make_keeper};
  std::unique_ptr<power::PowerEndpoint> power_ =
      power::serve_power(core_, parts_.dispatcher, parts_.nodes, parts_.network, rollouts_.conductor());
  io::Scope duties_{core_.loop};
};

}  // namespace

std::unique_ptr<WholeServer> assemble_server(WholeServer::Parts parts) {
  return std::make_unique<AssembledServer>(std::move(parts));
}

}  // namespace steppe::agent
