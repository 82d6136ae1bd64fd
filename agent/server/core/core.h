#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/acl/settings.h"
#include "agent/cluster/gossip/keyring.h"
#include "agent/raft/node.h"
#include "agent/server/core/blocked_evals.h"
#include "agent/server/core/commands.h"
#include "agent/server/core/data_duty.h"
#include "agent/server/core/eval_broker.h"
#include "agent/server/core/heartbeat_table.h"
#include "agent/server/core/leader_duty.h"
#include "agent/server/core/servers.h"
#include "agent/server/core/suspects.h"
#include "agent/server/core/vault_identity.h"
#include "agent/state/store.h"
#include "agent/telemetry/registry.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/base/secret.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::acl {
class DenialLog;
}

namespace steppe::catalog {
class Catalog;
}

namespace steppe::endpoint {
class Caller;
}

namespace steppe::scheduler {
class FileHolders;
}

namespace steppe::schema {
class Evaluation;
class Node;
class SchedulerConfiguration;
}

namespace steppe::server {

class Keyring;
class MemberIndex;
struct VersionOrigin;

// Which machines may become nodes (introduction.h), and how long the tokens last that let them in.
struct Introduction {
  enum class Enforcement : uint8_t { kNone, kWarn, kStrict } enforcement = Enforcement::kNone;
  Duration time_to_live = std::chrono::minutes(5);
  Duration longest = std::chrono::minutes(30);
};

// After how long garbage collection removes what is over, and how often it looks.
struct GcThresholds {
  Duration interval = std::chrono::minutes(5);
  Duration eval = std::chrono::hours(1);
  Duration batch_eval = std::chrono::hours(24);
  Duration job = std::chrono::hours(4);
  Duration node = std::chrono::hours(24);
  Duration deployment = std::chrono::hours(1);
};

// Limits of the search endpoints; the last two hold for each context.
struct SearchLimits {
  bool fuzzy = true;
  size_t shortest_term = 2;
  size_t rows_read = 5000;
  size_t results = 100;
};

struct Settings {
  std::string region = "global";
  std::string datacenter = "dc1";
  std::string name = "server";      // as members show it: "name.region"
  std::string rpc_address;          // "127.0.0.1:4647"
  std::string node_address;         // IP of the advertised serf address
  uint16_t serf_port = 4648;
  VaultIdentity vault_identity;
  std::string oidc_issuer;          // the URL that workload identities name; empty: none, and no OpenID discovery
  bool rsa_identities = false;      // they are signed by RS256 instead of EdDSA
  bool rsa_for_new_cluster = false; // RS256 becomes the default of a cluster whose first root key this server makes
  bool rsa_if_default = false;      // no algorithm is configured: the cluster's default decides
  size_t workers = 2;
  std::vector<std::string> enabled_schedulers = {"service", "batch", "system", "sysbatch", "_core"};
  std::shared_ptr<const schema::SchedulerConfiguration> scheduler_defaults;  // stored if the cluster has none; may be null
  bool event_stream = true;
  size_t event_buffer = 100;        // log entries kept for the stream's readers
  SearchLimits search;
  int64_t max_job_count = 50'000;   // allocations that one job may ask for; 0: any number
  Bytes max_job_source = {1'000'000};  // a larger source is not stored with its job
  size_t max_plans = 4096;          // plans that wait; more are refused and their evaluations given back
  size_t max_updates = 65536;       // alloc updates that wait for their batch; more are answered with 429
  Duration update_batch = std::chrono::milliseconds(50);
  int64_t default_priority = 50;
  int64_t max_priority = 100;
  state::Limits state;
  EvalBroker::Settings broker;
  HeartbeatTable::Settings heartbeats;
  Suspects::Settings suspects;
  acl::Settings acl;
  GcThresholds gc;
  Introduction introduction;
  std::string content_directory;    // has the files of agent/content by their digests; may be empty
  raft::NodeSettings raft;          // but who it is and with whom it was founded
};

// What the parts of the server share. Loop thread only.
struct Core {
  Core(io::Loop& loop, Rng& rng, log::Logger log, telemetry::Registry& metrics, Settings settings);
  ~Core();

  io::Loop& loop;
  Rng& rng;
  log::Logger log;
  telemetry::Registry& metrics;
  const Settings settings;

  state::Store store;
  Commands commands;
  EvalBroker broker;
  BlockedEvals blocked;
  HeartbeatTable heartbeats;
  Suspects suspects;
  LeaderDuties duties;
  DataDuty data{*this, loop};
  Keyring* keyring = nullptr;  // set by whoever owns this, before any method is called
  std::function<const catalog::Catalog&()> services;  // the catalogue as it is now
  // Resolves service names for outgoing requests, as a resolver::CatalogLookup. May be empty.
  std::function<io::Task<std::string>(std::string, io::Deadline)> find_service;
  std::shared_ptr<acl::DenialLog> denials;  // is set by whoever reports them
  std::function<void(const VersionOrigin&)> on_job_version;  // version_origin.h; may be empty
  // Whether the backups' target has another cluster's data of the instance with this home_key(); may be empty.
  std::function<io::Task<Result<bool>>(std::string)> has_foreign_backups;
  std::function<bool(const schema::Node&)> must_await_profiles;  // of a new node (node_holds.h); may be empty
  std::function<std::shared_ptr<const scheduler::FileHolders>()> file_holders = [] { return nullptr; };
  gossip::Keyring shared_keys;  // shared_keys.h; a node whose agent has one needs no introduction

  bool leader = false;        // the leader's duties run here
  bool leader_known = false;  // somebody is the leader
  std::string leader_address;
  std::vector<ServerInfo> servers;  // of the cluster, as last known; this one alone while there is no other
  std::vector<FarServer> abroad;    // of other regions (federation.h)
  std::function<bool(const ServerInfo&)> reaches = [](const ServerInfo&) { return true; };
  // Asks the other servers whether this one still leads; empty: there are none. "No cluster leader" when it does not.
  std::function<io::Task<endpoint::Outcome<>>(io::Deadline)> still_leads;
  // Federation::way_to(), on a server that has one.
  std::function<io::Task<endpoint::Outcome<std::shared_ptr<endpoint::Caller>>>(std::string, io::Deadline)> way_to_region;
  size_t workers = settings.workers;  // as last set through the API, with the job types that they take
  std::vector<std::string> enabled_schedulers = settings.enabled_schedulers;
  size_t blocking_queries = 0;
  std::shared_ptr<const std::vector<NodeId>> leaving;  // nodes that wait for their turn in a rollout; null: none
  bool broker_overflowed = false;  // an enqueue was refused: scan the state when there is room

  io::Event leads;          // set while `leader`
  io::Event evals_ready;    // the broker has something for a worker, or its deadlines changed
  io::Event workers_changed{loop};
  io::Permits holds{loop, 1};  // whoever changes why a node is ineligible (node_holds.h)
  io::Permits member_changes{loop, 1};  // whoever changes a member or a join token (members.h)
  io::Permits harm_checks{loop, 1};  // from the check of a write's harms until it is applied, if a second could cause one
  std::shared_ptr<MemberIndex> member_index;  // made at its first use
  struct {
    uint64_t index = 0;  // the count holds while this is the index of the table
    size_t count = 0;
  } join_tokens;
  io::Permits long_lists{loop, 1};  // threads of the pool that readers may take from the log and the workers
};

// Adds an evaluation that the state holds to the broker or the blocked ones, by its status. Leader only.
void track_eval(Core& core, const schema::Evaluation& eval);
// Moves unblocked evaluations to the broker.
void enqueue_unblocked(Core& core, const std::vector<EvalId>& ids);
// This one and those of `abroad`.
std::set<std::string> known_regions(const Core& core);
// The stored configuration, or the default one.
schema::SchedulerConfiguration scheduler_config(const state::Snapshot& snapshot);

// A new evaluation: id, times, pending.
schema::Evaluation new_eval(Core& core, std::string_view ns, std::string_view job_id, std::string_view type, int64_t priority, std::string_view trigger);

}  // namespace steppe::server
