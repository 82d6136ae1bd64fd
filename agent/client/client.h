#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/context/client_context.h"
#include "agent/client/context/declared_volumes.h"
#include "agent/client/context/disk_health.h"
#include "agent/client/disk_users.h"
#include "agent/client/fingerprint/disk_offer.h"
#include "agent/client/hook_list.h"
#include "agent/client/meta_changes.h"
#include "agent/client/store/state_recovery.h"
#include "agent/client/link/server_link.h"
#include "agent/client/store/state_store.h"
#include "agent/fetch/fetcher.h"
#include "init/io/scope.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

class FloatingAddresses;
class HardwareWatch;
class NodeUpdates;
class NodeVolumes;

// Settings of the client part of an agent; the defaults are Nomad's.
struct ClientConfig {
  std::string state_dir;   // exists
  StateReader state_reader;  // reads what an earlier agent left there
  std::string alloc_dir;   // exists
  std::string region = "global";
  EnvMap host_env;         // already filtered
  std::vector<std::string> withheld_env;  // the names that the filter has taken out
  Duration max_kill_timeout = std::chrono::seconds(30);
  std::map<std::string, HostVolume> host_volumes;
  UserRules users;
  TemplateRules templates;
  ContainerHost* containers = nullptr;  // outlives the client
  std::string named_volume_dir, host_path_root;  // as in DataRoots
  drivers::DeviceHost* devices = nullptr;  // outlives the client; null: the node has none
  NodeNetworks* networks = nullptr;  // null: those of `containers`
  ServiceHost* services = nullptr;  // outlives the client
  NodeVolumes* volumes = nullptr;  // likewise
  docker::NodeContainers* docker_sockets = nullptr;  // likewise
  LogKeeper* logs = nullptr;  // likewise
  HardwareWatch* hardware_watch = nullptr;  // likewise
  FloatingAddresses* floating_addresses = nullptr;  // likewise
  size_t gc_max_allocs = 50;
  std::vector<uint32_t> alloc_dir_users = {};
  bool hold_to_disk = false;  // see ClientContext
  bool offer_follows_disk = false;
  std::vector<DiskPlaces> disk_places;
  Duration disk_interval = std::chrono::seconds(30);
  // (blocks) Of the file system that holds the directory.
  std::function<Result<kernel::FileSystemUsage>(const kernel::Fd&)> disk_usage = kernel::file_system_usage;
  std::optional<DiskHealth::Settings> disk_health;  // absent: nobody looks
  double gc_disk_usage_threshold = 80;
  double gc_inode_usage_threshold = 70;
  Duration gc_interval = std::chrono::minutes(1);
  size_t gc_parallel_destroys = 2;
  // (blocks, on a thread of the pool) Brings the node's network up to date and says whether that changed it. Absent: it stays
  // as it was seen first.
  std::function<bool(schema::Node&)> refresh_network;
  Duration network_interval = std::chrono::seconds(10);
  Duration heartbeat_held = std::chrono::seconds(5);  // at most, by a server that waits for a leader (endpoint::Router)
  Duration disk_patience = std::chrono::minutes(2);  // with a node that does not answer for the disk that it has
  // Which agent and which machine this is (node_home.h). Without a run nobody looks for copies of the node.
  std::string run, hardware;
  bool rejoins_unasked = false;  // the operator has said beforehand that the tasks of an earlier cluster may be stopped
  std::string boot_id = {};  // as in ClientContext
  Duration reboot_wait = std::chrono::seconds(30);  // for a server, before services start without one
  // Fails while another node may have taken the allocation's data over. Absent: nobody is asked.
  std::function<io::Task<Result<>>(schema::Allocation, std::stop_token)> check_not_failed_over = {};
};

// Little enough room that the next writer may find none: under 5 %, and under 1 GiB.
bool runs_short(const kernel::FileSystemUsage& disk);

// The node's part of the cluster: registers, heartbeats, watches its allocs, runs them, reports, collects garbage.
// One loop thread. run() is the client's life; all else is called on that thread.
class Client {
 public:
  // `node` must carry no id and secret: those come from the store. All references outlive the client.
  Client(io::Loop& loop, Rng& rng, log::Logger logger, ClientConfig config, ServerLink& servers,
         const DriverTable& drivers, ArtifactFetcher& artifacts, std::unique_ptr<schema::Node> node);
  ~Client();

  // Opens the store, takes hold of what runs, then talks to the servers until `stop`. Afterwards every task has been
  // let go of, or ended (within `stop_limit`) and the servers told of it: with `kStopTasks` for good, with `kWithMachine` until the
  // machine's next start, which runs them again (AllocRunner::end_with_machine).
  enum class Leave : uint8_t { kKeepTasks, kStopTasks, kWithMachine };
  io::Task<Result<>> run(std::stop_token stop, Leave leave, Duration stop_limit);
  // Another way than run() was told. Before its `stop`.
  void leave_as(Leave leave, std::optional<Duration> limit = {}) {
    leave_ = leave;
    leave_limit_ = limit;
  }

  // Without its id as long as the store is not open: reading that takes a process and its time, and others ask before.
  const schema::Node& node() const { return context_ ? *context_->node : std::as_const(*draft_); }
  // True once the servers know the node as ready.
  bool ready() const { return ready_; }
  bool heartbeating() const { return heartbeat_ok_; }
  // The servers take this node for a copy of another: it runs nothing, and has no more to say to them.
  bool refused() const { return refused_; }
  // Why the node gets no new work although it is in touch with the servers; empty: it does.
  std::string disk_trouble() const { return disk_health_ ? disk_health_->trouble() : ""; }
  Duration heartbeat_ttl() const { return ttl_; }
  MonoTime last_heartbeat() const { return last_heartbeat_; }  // that the servers took: when it was sent
  // The connection to the servers has come or gone: the next heartbeat is due at once.
  void link_changed();
  // True once run() lets go of the allocs: nobody asks anything of them any more.
  bool left() const { return left_; }

  // client_history.cc. Why the node takes no work until an operator says rejoin(); empty: it does not wait.
  const std::string& waiting() const { return waiting_; }
  const std::string& cluster_id() const { return history_.cluster_id; }
  // Allocs that the servers' history does not have: stopped, and kept with their directories until delete_orphans().
  const std::set<std::string>& orphans() const { return history_.orphans; }
  io::Task<Result<>> rejoin();
  io::Task<Result<>> delete_orphans();

  AllocRunner* find(std::string_view alloc_id);
  const std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>>& allocs() const { return allocs_; }
  io::Task<void> note_removed_volume(std::string space, std::string name);
  // Forgets one finished alloc (kUnavailable while it runs), or all of them.
  io::Task<Result<>> collect(std::string alloc_id);
  io::Task<void> collect_all();
  // The node's metadata: what its configuration says, and over that what changed since. The change is kept over restarts, and tasks
  // that start later and the servers see it.
  const std::map<std::string, std::string>& configured_meta() const { return configured_meta_; }
  const MetaChanges& meta_changes() const { return meta_changes_; }
  io::Task<Result<>> change_meta(MetaChanges changes);
  // Has the servers raise a condition with this cause. Empty: it is over.
  void set_log_trouble(std::string cause);
  // Tells the servers how often the node pings because of an idle timeout. Zero: it does not.
  void set_idle_pings(Duration interval);

  const std::string& alloc_dir() const { return config_.alloc_dir; }
  const drivers::DeviceHost* devices() const { return config_.devices; }  // may be null
  const HardwareWatch* hardware_watch() const { return config_.hardware_watch; }  // may be null
  io::Loop& loop() { return loop_; }
  const ClientContext& context() const { return *context_; }

 private:
  static constexpr Duration kCallLimit = std::chrono::seconds(30);

  // client_identity.cc
  io::Task<void> look_at_home();
  io::Task<void> note_home();
  io::Task<Result<ServerLink::Registered>> register_as_whom_we_are();
  io::Task<void> stand_refused(Error why);

  // client_return.cc
  io::Task<void> start_without_servers();
  io::Task<void> start_unless_failed_over(std::string alloc_id);
  void allow_confirmed(const std::set<std::string>& listed);
  io::Task<void> mark_live_allocs();
  bool should_reclaim(const schema::Allocation& theirs);
  io::Task<void> reclaim_lost();
  io::Task<void> fall_back_without_servers();

  // client_devices.cc
  io::Task<void> await_devices();
  io::Task<void> watch_devices();
  void fill_devices(schema::Node& node) const;
  void act_on_devices();

  // client_history.cc
  io::Task<void> read_history();
  io::Task<Result<>> keep_history();
  io::Task<Result<std::set<std::string>>> compare_history();
  void adopt_history(const ServerLink::History& theirs, const std::set<std::string>& unknown);
  void set_waiting(std::string why);

  io::Task<Result<>> open();
  void make_gate();
  io::Task<void> restore();
  io::Task<void> start_services();
  io::Task<void> start_volumes();
  void disk_health_changed();
  io::Task<void> measure_allocs();
  std::vector<DiskUser> allocs_as_disk_users() const;
  io::Task<std::vector<DiskUser>> measure_disk_users();
  io::Task<void> name_disk_users(uint64_t available);
  void watch_filling(const kernel::FileSystemUsage& disk);
  io::Task<void> name_growth(uint64_t available);
  void follow_disk(const kernel::FileSystemUsage& disk);
  io::Task<bool> make_room(kernel::FileSystemUsage disk);
  io::Task<bool> release_views();  // as in ArtifactFetcher::Users
  io::Task<Result<>> vouch_for_servers();
  void fill_meta(schema::Node& node) const;
  void refresh_node();  // after a change of its metadata or its volumes
  io::Task<void> serve_registration();
  io::Task<void> end_cut_off();
  io::Task<void> watch_network();
  io::Task<void> watch_allocs();
  io::Task<void> send_updates();
  io::Task<void> collect_garbage();
  io::Task<void> keep_room();
  io::Task<Result<kernel::FileSystemUsage>> look_at_disk();
  io::Task<void> keep_prepared();
  io::Task<Result<>> register_and_report();
  io::Task<Result<>> heartbeat();
  io::Task<Result<bool>> fetch_changed(std::map<std::string, uint64_t> listed);
  io::Task<Result<>> flush_updates(Duration limit);
  void add(std::unique_ptr<schema::Allocation> alloc);
  void mark(const std::string& alloc_id);
  io::Task<Result<>> drop_gone(std::set<std::string> listed, bool news);
  io::Task<void> clear_leftovers_once(std::set<std::string> wanted);
  io::Task<void> destroy(std::string alloc_id);
  bool reported(const std::string& alloc_id) const;
  std::vector<std::string> finished_oldest_first() const;
  io::Task<void> leave(Leave how, Duration limit);
  io::Task<void> stop_tasks(io::Deadline deadline);
  io::Task<void> end_with_machine(io::Deadline deadline);

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  ClientConfig config_;
  ServerLink& servers_;
  const DriverTable& drivers_;
  ArtifactFetcher& artifacts_;
  std::unique_ptr<schema::Node> draft_;

  io::Scope scope_, store_scope_;
  std::unique_ptr<StateStore> store_;
  std::unique_ptr<StateWriter> writer_;
  std::unique_ptr<kernel::Beneath> alloc_root_;
  std::unique_ptr<ClientContext> context_;
  DeclaredVolumes declared_volumes_{loop_, rng_, logger_, config_.host_volumes};
  std::optional<DiskHealth> disk_health_;
  std::optional<DiskOffer> disk_offer_;
  std::string disk_users_;  // while the disk is nearly full
  struct FillingDisk {
    std::string sentence = {};
    std::vector<DiskUser> users = {};  // at the last measurement
    MonoTime next_at = {};
    Duration pause = {};
  };
  std::optional<FillingDisk> filling_;  // from well before that
  std::string log_trouble_;
  Duration idle_pings_{};
  std::unique_ptr<StartGate> gate_;
  std::unique_ptr<NodeUpdates> updates_;
  HookFactories hooks_;
  NodeIdentity identity_;
  std::map<std::string, std::string> configured_meta_;
  MetaChanges meta_changes_;
  std::string devices_listed_;  // differs when the servers have to be told of the devices
  bool saving_meta_ = false;
  std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>> allocs_;
  std::map<std::string, uint64_t> seen_;  // alloc id -> the modify index we hold
  std::set<std::string> dirty_, sending_, collecting_;  // changed since the servers were told; being told; being removed
  io::Event dirty_event_, registered_, node_changed_, meta_saved_;
  io::Event allocs_changed_;  // pulsed
  io::Event back_in_touch_{loop_};  // pulsed when the node has registered: the watch of its allocs need not pause any longer
  std::map<std::string, uint64_t> reclaimed_;  // alloc id -> the modify index at which it was lost
  bool reclaim_due_ = false, report_all_ = true;
  bool reports_fail_ = false;
  io::Event reported_all_{loop_};  // pulsed
  struct KnownHistory {
    std::string cluster_id;  // empty: none yet
    uint64_t restored_index = 0;
    std::set<std::string> orphans;
  };
  KnownHistory history_;
  io::Permits comparing_{loop_, 1};
  std::string waiting_;
  std::string offered_cluster_, accepted_cluster_;  // the other one that it waits at; the one that an operator said yes to
  Duration ttl_ = std::chrono::seconds(10);
  MonoTime last_heartbeat_{};
  bool ready_ = false;
  Leave leave_ = Leave::kKeepTasks;
  std::optional<Duration> leave_limit_;
  bool leaving_ = false;  // no new alloc is taken, and none forgotten
  bool left_ = false;
  bool heartbeat_ok_ = false;
  bool link_changed_ = false;  // since the last heartbeat began
  bool leftovers_cleared_ = false;
  bool compared_ = false;  // its allocs with those that the servers list, at least once
  bool doubted_ = false;  // its state may be a copy: the allocs in it wait for the servers' word
  bool refused_ = false;
};

}  // namespace steppe::client
