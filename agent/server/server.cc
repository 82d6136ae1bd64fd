#include "agent/server/server.h"

#include "agent/server/access/acl_endpoint.h"
#include "agent/server/cluster_endpoint.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/fleets/fleet_watcher.h"
#include "agent/server/fleets/release_endpoint.h"
#include "agent/server/homes/homes.h"
#include "agent/server/jobs/deployment_endpoint.h"
#include "agent/server/events/event_endpoint.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/keyring/keyring_endpoint.h"
#include "agent/server/leader.h"
#include "agent/server/nodes/meta_queue.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/scheduling/object_endpoint.h"
#include "agent/server/nodes/node_pool_endpoint.h"
#include "agent/server/scheduling/plan_applier.h"
#include "agent/server/events/search_endpoint.h"
#include "agent/server/services/services.h"
#include "agent/server/settings/settings_endpoint.h"
#include "agent/server/standby/standbys.h"
#include "agent/server/sweeper/sweeper.h"
#include "agent/server/tenancy/tenancy.h"
#include "agent/server/nodes/update_batcher.h"
#include "agent/server/scheduling/worker_endpoint.h"
#include "agent/server/volumes/volumes.h"

namespace steppe::server {

struct Server::Parts {
  Parts(io::Loop& loop, Rng& rng, log::Logger log, telemetry::Registry& metrics, Settings settings)
      : core(loop, rng, std::move(log), metrics, std::move(settings)),
        keyring(core.store, rng),
        applier(core),
        leader(core, applier),
        updates(core),
        acls(core),
        jobs(core),
        nodes(core, updates),
        objects(core),
        deployments(core),
        cluster(core, leader.periodic()),
        events(core),
        pools(core),
        tenancy(core),
        services(core),
        search(core),
        volumes(core),
        homes(core),
        workers(core),
        keys(core) {
    core.keyring = &keyring;
    core.commands.set_applied([this](const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
      leader.applied(before, after, outcome);
      tenancy.applied(before, after, outcome);
      services.applied(before, after, outcome);
      volumes.applied(before, after, outcome);
      homes.applied(before, after, outcome);
      core.duties.applied(before, after, outcome);
      events.log().applied(before, after, outcome);
    });
  }

  Core core;
  Keyring keyring;
  PlanApplier applier;
  Leader leader;
  UpdateBatcher updates;
  AclEndpoint acls;
  JobEndpoint jobs;
  NodeEndpoint nodes;
  ObjectEndpoint objects;
  DeploymentEndpoint deployments;
  ClusterEndpoint cluster;
  EventEndpoint events;
  NodePoolEndpoint pools;
  Tenancy tenancy;
  Services services;
  SearchEndpoint search;
  Volumes volumes;
  Homes homes;
  WorkerEndpoint workers;
  KeyringEndpoint keys;
  MetaQueue meta{core};
  Standbys standbys{core};
  FleetWatcher fleets{core};
  ReleaseEndpoint releases{core};
  SettingsEndpoint cluster_settings{core};
  Sweeper sweeper{core};
};

Server::Server(io::Loop& loop, Rng& rng, log::Logger log, telemetry::Registry& metrics, Settings settings)
    : parts_(std::make_unique<Parts>(loop, rng, std::move(log), metrics, std::move(settings))) {}
Server::~Server() = default;

void Server::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->acls.add_methods(dispatcher);
  parts_->jobs.add_methods(dispatcher);
  parts_->nodes.add_methods(dispatcher);
  parts_->objects.add_methods(dispatcher);
  parts_->deployments.add_methods(dispatcher);
  parts_->cluster.add_methods(dispatcher);
  parts_->events.add_methods(dispatcher);
  parts_->pools.add_methods(dispatcher);
  parts_->tenancy.add_methods(dispatcher);
  parts_->services.add_methods(dispatcher);
  parts_->search.add_methods(dispatcher);
  parts_->volumes.add_methods(dispatcher);
  parts_->homes.add_methods(dispatcher);
  parts_->standbys.add_methods(dispatcher);
  parts_->releases.add_methods(dispatcher);
  parts_->cluster_settings.add_methods(dispatcher);
  parts_->workers.add_methods(dispatcher);
  parts_->keys.add_methods(dispatcher);
  parts_->meta.add_methods(dispatcher);
}

void Server::reach_nodes_by(endpoint::Caller& nodes) {
  parts_->jobs.reach_nodes_by(nodes);
  parts_->volumes.reach_nodes_by(nodes);
  parts_->standbys.reach_nodes_by(nodes);
  parts_->tenancy.reach_nodes_by(nodes);
  parts_->meta.reach_nodes_by(nodes);
}

void Server::set_proposer(Proposer* proposer) { parts_->core.commands.set_proposer(proposer); }
Result<> Server::apply(uint64_t index, ByteView entry) { return parts_->core.commands.apply(index, entry); }
state::Store& Server::store() { return parts_->core.store; }
Core& Server::core() { return parts_->core; }
uint64_t Server::applied_index() const { return parts_->core.commands.applied_index(); }

void Server::establish() {
  parts_->core.leader_address = parts_->core.settings.rpc_address;
  parts_->leader.start();
  parts_->volumes.lead();
  parts_->homes.lead();
  parts_->core.duties.start(Duty::kData, std::bind_front(&DataDuty::pass, &parts_->core.data));
  parts_->fleets.lead();
  parts_->tenancy.lead();
  parts_->services.lead();
  parts_->meta.lead();
  parts_->sweeper.lead();
}

io::Task<void> Server::revoke() {
  parts_->core.leader_address.clear();
  parts_->core.leader_known = false;
  co_await parts_->leader.stop();
}

void Server::set_leader(std::string rpc_address) {
  parts_->core.leader_known = !rpc_address.empty();
  parts_->core.leader_address = std::move(rpc_address);
}

io::Task<void> Server::stop() {
  co_await parts_->leader.stop();
  co_await parts_->updates.stop();
}

}  // namespace steppe::server
