#include "agent/client/client.h"

#include <algorithm>
#include <format>

#include "agent/client/alloc/disconnect.h"
#include "agent/client/containers/container_host.h"
#include "agent/client/context/leftovers.h"
#include "agent/client/context/node_volumes.h"
#include "agent/client/context/tick.h"
#include "agent/client/disk_transfer/disk_migration.h"
#include "agent/client/floating/floating_addresses.h"
#include "agent/client/groups/docker_life_hook.h"
#include "agent/client/hardware/hardware_watch.h"
#include "agent/client/homes/start_gate.h"
#include "agent/client/hooks/log_keeper.h"
#include "agent/client/services/service_host.h"
#include "agent/client/task_hooks/lease_hook.h"
#include "agent/client/updates/node_updates.h"
#include "agent/client/updates/way_back.h"
#include "agent/model/alloc_status.h"
#include "agent/model/disks/filling_disk.h"
#include "agent/model/dns_fault.h"
#include "agent/model/edge.h"
#include "agent/model/node_boot.h"
#include "agent/model/node_class.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/device_host.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

// What changes within a moment goes to the servers together.
constexpr Duration kUpdateLeast = std::chrono::milliseconds(40), kUpdateMost = std::chrono::milliseconds(200);
// After kUpdateMost with nothing to say, so many reports wait only for what happens in the same moment: those of one
// alloc's start.
constexpr int kPromptReports = 6;
constexpr Duration kPromptPause = std::chrono::milliseconds(1);
constexpr Duration kLastReport = std::chrono::seconds(3);
constexpr Duration kBlockingQuery = std::chrono::minutes(5);
constexpr Duration kRetryBase = std::chrono::seconds(1);
constexpr io::Backoff::Steps kRetrySteps{2 * kRetryBase, std::chrono::seconds(30)};
constexpr size_t kAllocsPerFetch = 64;
constexpr Duration kQuietAfterStart = std::chrono::milliseconds(200);

io::Task<void> hand_over_and_end(io::Loop& loop, TaskVolumes* volumes, AllocRunner& alloc, io::Deadline deadline,
                                 const log::Logger& logger) {
  if (volumes != nullptr && !alloc.finished()) co_await await_handover(loop, *volumes, alloc.alloc(), logger);
  co_await alloc.end_with_machine(std::move(deadline));
}

}  // namespace

Client::Client(io::Loop& loop, Rng& rng, log::Logger logger, ClientConfig config, ServerLink& servers,
               const DriverTable& drivers, ArtifactFetcher& artifacts, std::unique_ptr<schema::Node> node)
    : loop_(loop), rng_(rng), logger_(logger.with({{"part", "client"}})), config_(std::move(config)), servers_(servers),
      drivers_(drivers), artifacts_(artifacts), draft_(std::move(node)), scope_(loop), store_scope_(loop),
      dirty_event_(loop), registered_(loop), node_changed_(loop), meta_saved_(loop), allocs_changed_(loop) {}

Client::~Client() = default;

io::Task<Result<>> Client::open() {
  std::string state_dir = config_.state_dir, alloc_dir = config_.alloc_dir;
  std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop_);
  STEPPE_CO_TRY(OpenedState opened, co_await open_state(loop_, *processes, config_.state_reader, state_dir));
  for (const std::string& damage : opened.damage) logger_.error("client state is damaged", {{"what", damage}, {"kept_as", opened.kept_as}});
  if (!opened.unchecked.empty()) logger_.warn("client state is used unchecked", {{"why", opened.unchecked}});
  store_ = std::move(opened.store);
  writer_ = std::make_unique<StateWriter>(loop_, *store_, store_scope_, logger_);
  STEPPE_CO_TRY(kernel::Beneath root, kernel::Beneath::at(alloc_dir));
  alloc_root_ = std::make_unique<kernel::Beneath>(std::move(root));
  STEPPE_CO_TRY(std::optional<NodeIdentity> known, co_await find_identity(loop_, *store_, state_dir));
  if (known) {
    identity_ = *std::move(known);
  } else {
    identity_ = {Uuid::random(rng_).text(), Uuid::random(rng_).text()};
    STEPPE_CO_TRY_VOID(co_await keep_identity(loop_, *store_, state_dir, identity_));
  }
  draft_->set_id(identity_.id);
  draft_->set_secret_id(identity_.secret);
  (*draft_->mutable_attributes())["unique.host_id"] = identity_.id;
  // UPGRADE-FROM(0.3.0): its servers give a node no time to download an update without this.
  (*draft_->mutable_attributes())["unique.steppe.prepares_updates"] = "2";
  if (!config_.boot_id.empty()) (*draft_->mutable_attributes())[model::kBootIdAttribute] = config_.boot_id;
  for (const auto& [key, value] : draft_->meta()) configured_meta_[key] = value;
  Result<MetaChanges> changes = co_await read_meta_changes(loop_, state_dir);
  if (changes.ok()) meta_changes_ = *std::move(changes);
  else logger_.error("the node's dynamic metadata cannot be read; starting without it", {{"error", changes.error()}});
  fill_meta(*draft_);
  draft_->set_computed_class(model::computed_class(*draft_));
  context_ = std::unique_ptr<ClientContext>(new ClientContext{loop_, rng_, logger_, *writer_, drivers_, *alloc_root_, config_.alloc_dir, config_.region,
                          std::make_shared<const EnvMap>(config_.host_env), config_.max_kill_timeout, std::shared_ptr<const schema::Node>(std::move(draft_))});
  make_gate();
  artifacts_.users = {[this] { return updates_->instances(); }, std::bind_front(&Client::release_views, this)};
  updates_ = std::make_unique<NodeUpdates>(DownloadParts{*context_, artifacts_, config_.containers}, allocs_, scope_,
                                           NodeUpdates::Owner{std::bind_front(&Client::mark, this), std::bind_front(&Client::add, this)});
  hooks_ = node_hooks({.context = *context_,
                       .users = config_.users,
                       .templates = config_.templates,
                       .artifacts = artifacts_,
                       .volumes = config_.volumes != nullptr ? static_cast<TaskVolumes&>(*config_.volumes) : declared_volumes_,
                       .gate = *gate_,
                       .plugins = config_.volumes != nullptr ? &config_.volumes->plugins() : nullptr,
                       .workloads = servers_.workloads(),
                       .containers = config_.containers,
                       .networks = config_.networks != nullptr ? config_.networks : config_.containers,
                       .services = config_.services,
                       .devices = config_.devices,
                       .docker_sockets = config_.docker_sockets,
                       .logs = config_.logs,
                       .floating_addresses = config_.floating_addresses,
                       .withheld_env = config_.withheld_env});
  if (config_.logs != nullptr) context_->before_removal = std::bind_front(&LogKeeper::before_removal, config_.logs);
  context_->servers = &servers_;
  context_->fetch_disk = std::bind_front(fetch_disk, std::ref(*context_));
  context_->boot_id = config_.boot_id;
  context_->without_servers = [this] { return !heartbeat_ok_ || loop_.now() - last_heartbeat_ > ttl_; };
  context_->disk_patience = config_.disk_patience;
  if (config_.containers != nullptr) context_->container_roots = config_.containers->data_root() + "/roots";
  context_->alloc_dir_users = config_.alloc_dir_users;
  context_->hold_to_disk = config_.hold_to_disk;
  context_->lets_unhealthy_recover = [this] { return model::is_edge(node()); };
  context_->disk_interval = config_.disk_interval;
  context_->unfinished = [this](std::string_view id) {
    AllocRunner* alloc = find(id);
    return alloc != nullptr && !alloc->finished();
  };
  co_return Result<>();
}

io::Task<void> Client::note_removed_volume(std::string space, std::string name) {
  return gate_->records().note_removal(std::move(space), std::move(name), {});
}

void Client::make_gate() {
  DataRoots roots{config_.named_volume_dir, config_.host_path_root};
  const auto in_step = [this] { return compared_ && waiting_.empty() && !refused_; };
  gate_ = std::make_unique<StartGate>(HomeNode{*context_, allocs_, servers_.homes(), in_step, std::move(roots)});
  context_->find_disk = std::bind_front(&StartGate::find_disk, gate_.get(), std::bind_front(&Client::mark, this));
}

void Client::fill_meta(schema::Node& node) const {
  node.clear_meta();
  for (const auto& [key, value] : configured_meta_) (*node.mutable_meta())[key] = value;
  for (const auto& [key, value] : meta_changes_) {
    if (value) (*node.mutable_meta())[key] = *value;
    else node.mutable_meta()->erase(key);
  }
  if (config_.services != nullptr) {
    node.mutable_attributes()->erase(model::kDnsFaultAttribute);
    for (const auto& [key, value] : config_.services->attributes()) (*node.mutable_attributes())[key] = value;
  }
  if (disk_offer_) {
    node.mutable_node_resources()->mutable_disk()->set_disk_mb(disk_offer_->offered_mb());
    node.mutable_resources()->set_disk_mb(disk_offer_->offered_mb());
  }
  declared_volumes_.describe(node);
  if (config_.volumes != nullptr) config_.volumes->describe(node);
  model::describe_own_disk(disk_health_ ? disk_health_->failing() : nullptr, node);
  if (config_.hardware_watch != nullptr) config_.hardware_watch->describe(node);
  if (log_trouble_.empty()) node.mutable_attributes()->erase(model::kLogTroubleAttribute);
  else (*node.mutable_attributes())[model::kLogTroubleAttribute] = log_trouble_;
  if (idle_pings_ == Duration::zero()) node.mutable_attributes()->erase(model::kIdlePingAttribute);
  else (*node.mutable_attributes())[model::kIdlePingAttribute] = format_duration(idle_pings_);
  for (const std::string_view key : {model::kDiskFullAttribute, model::kDiskUsersAttribute}) {
    if (disk_users_.empty()) node.mutable_attributes()->erase(std::string(key));
    else (*node.mutable_attributes())[std::string(key)] = key == model::kDiskFullAttribute ? "true" : disk_users_;
  }
  if (!filling_ || filling_->sentence.empty()) node.mutable_attributes()->erase(model::kDiskFillingAttribute);
  else (*node.mutable_attributes())[model::kDiskFillingAttribute] = filling_->sentence;
  node.set_computed_class(model::computed_class(node));
}

io::Task<Result<>> Client::vouch_for_servers() {
  STEPPE_CO_TRY_VOID(co_await registered_.wait(io::Deadline::in(loop_, kCallLimit, scope_.token())));
  STEPPE_CO_TRY_VOID(co_await compare_history());
  if (!waiting_.empty()) co_return Error(Code::kUnavailable, "the servers are of another cluster");
  co_return Result<>();
}

io::Task<void> Client::start_services() {
  if (config_.services == nullptr) co_return;
  config_.services->vouch_for_servers = [this] { return vouch_for_servers(); };
  config_.services->attributes_changed = [this] {
    auto node = std::make_shared<schema::Node>(*context_->node);
    fill_meta(*node);
    context_->node = std::move(node);
    node_changed_.set();
  };
  co_await config_.services->start([this]() -> const schema::Node& { return *context_->node; }, scope_);
  config_.services->attributes_changed();
}

io::Task<void> Client::start_volumes() {
  co_await declared_volumes_.start(scope_, [this] { refresh_node(); });
  if (!config_.host_volumes.empty()) refresh_node();
  if (config_.volumes == nullptr) co_return;

  co_await config_.volumes->start({*context_, allocs_, declared_volumes_, [this] { refresh_node(); }, std::bind_front(&io::Scope::spawn, &scope_), scope_.token(),
                                   std::bind_front(&DownloadsAhead::ask, &updates_->ahead()),
                                   std::bind_front(&HomeRecords::note_import, &gate_->records())});
}

void Client::disk_health_changed() {
  if (disk_trouble().empty()) logger_.info("the node's disk answers again");
  else logger_.error("the node takes no new work", {{"why", disk_trouble()}});
  refresh_node();
}

void Client::set_log_trouble(std::string cause) {
  if (cause == log_trouble_) return;
  log_trouble_ = std::move(cause);
  if (context_) refresh_node();
}

void Client::set_idle_pings(Duration interval) {
  if (std::exchange(idle_pings_, interval) != interval && context_) refresh_node();
}

void Client::refresh_node() {
  auto node = std::make_shared<schema::Node>(*context_->node);
  fill_meta(*node);
  context_->node = std::move(node);
  node_changed_.set();
}

io::Task<Result<>> Client::change_meta(MetaChanges changes) {
  while (saving_meta_) STEPPE_CO_TRY_VOID(co_await meta_saved_.wait({.stop = scope_.token()}));
  for (const auto& [key, value] : meta_changes_) changes.try_emplace(key, value);
  // Taken away, a key is remembered only as long as the configuration has it.
  std::erase_if(changes, [&](const auto& change) { return !change.second && !configured_meta_.contains(change.first); });
  saving_meta_ = true;
  const Result<> kept = co_await keep_meta_changes(loop_, config_.state_dir, changes);
  saving_meta_ = false;
  meta_saved_.pulse();
  if (!kept.ok()) co_return kept;
  meta_changes_ = std::move(changes);
  refresh_node();
  co_return Result<>();
}

io::Task<Result<>> Client::run(std::stop_token stop, Leave how, Duration stop_limit) {
  leave_ = how;
  last_heartbeat_ = loop_.now();  // who was never heard has as long as others
  STEPPE_CO_TRY_VOID(co_await open());
  if (config_.devices != nullptr) scope_.spawn(config_.devices->run(scope_.token()));
  co_await look_at_home();
  co_await read_history();
  co_await gate_->records().load();
  co_await start_services();
  co_await start_volumes();
  if (!doubted_) co_await restore();
  if (config_.floating_addresses != nullptr) {
    FloatingAddresses::Node own{identity_.id, identity_.secret, [this] { return cluster_id(); },
                                [this] { return compared_ && waiting_.empty() && !refused_; }};
    scope_.spawn(config_.floating_addresses->run(std::move(own), scope_.token()));
  }
  co_await await_devices();
  scope_.spawn(serve_registration());
  scope_.spawn(start_without_servers());
  if (model::is_edge(node())) scope_.spawn(fall_back_without_servers());
  scope_.spawn(end_cut_off());
  scope_.spawn(watch_network());
  scope_.spawn(watch_allocs());
  scope_.spawn(send_updates());
  scope_.spawn(gate_->records().run(scope_.token()));
  scope_.spawn(collect_garbage());
  scope_.spawn(keep_room());
  scope_.spawn(keep_prepared());
  if (config_.hardware_watch != nullptr) scope_.spawn(config_.hardware_watch->run([this] { refresh_node(); }, scope_.token()));
  if (config_.disk_health) scope_.spawn(disk_health_.emplace(loop_, *writer_, *config_.disk_health).run([this] { disk_health_changed(); }, scope_.token()));
  io::Event never(loop_);
  (void)co_await never.wait({.stop = std::move(stop)});
  co_await leave(leave_, leave_limit_.value_or(stop_limit));
  co_return Result<>();
}

io::Task<void> Client::stop_tasks(io::Deadline deadline) {
  for (auto& [id, alloc] : allocs_) alloc->request_stop(TaskMachine::KillMode::kNoDelay);
  std::vector<AllocRunner*> waiting;
  for (auto& [id, alloc] : allocs_) waiting.push_back(alloc.get());
  for (AllocRunner* alloc : waiting) {
    Result<> done = co_await alloc->wait_finished(deadline);
    if (!done.ok()) logger_.warn("tasks did not end in time", {{"alloc_id", alloc->alloc().id()}});
  }
}

io::Task<void> Client::end_with_machine(io::Deadline deadline) {
  context_->machine_ends = true;
  io::Scope ends(loop_);
  const io::Deadline to_tell = io::Deadline::in(loop_, std::chrono::seconds(10));
  for (auto& [id, alloc] : allocs_) {
    if (config_.volumes != nullptr && !alloc->finished())
      ends.spawn(announce_shutdown(*config_.volumes, alloc->alloc(), to_tell, logger_));
    ends.spawn(hand_over_and_end(loop_, config_.volumes, *alloc, deadline, logger_));
  }
  co_await ends.join();
  if (config_.services != nullptr && heartbeat_ok_) co_await config_.services->flush(io::Deadline::in(loop_, std::chrono::seconds(1)));
}

io::Task<void> Client::leave(Leave how, Duration limit) {
  leaving_ = true;  // the servers may place what ends here anew, on this very node
  if (how != Leave::kKeepTasks) {
    const io::Deadline deadline = io::Deadline::in(loop_, limit);
    if (how == Leave::kStopTasks) co_await stop_tasks(deadline);
    else co_await end_with_machine(deadline);
    Result<> told = co_await flush_updates(kLastReport);
    if (!told.ok()) logger_.warn("the servers do not know how the tasks ended", {{"error", told.error()}});
  }
  scope_.request_stop();
  co_await scope_.join();
  left_ = true;
  for (auto& [id, alloc] : allocs_) {
    if (how != Leave::kStopTasks || !alloc->finished()) alloc->begin_detach();
  }
  for (auto& [id, alloc] : allocs_) {
    if (how == Leave::kStopTasks && alloc->finished()) {
      Result<> gone = co_await alloc->destroy();
      if (!gone.ok()) logger_.warn("alloc is not cleaned up", {{"alloc_id", id}, {"error", gone.error()}});
    } else {
      co_await alloc->detach();
    }
  }
  // What there is no room for stays unwritten: the servers and the executors know enough for the next agent.
  (void)co_await writer_->flush();
  store_scope_.request_stop();
  co_await store_scope_.join();
}

io::Task<void> Client::restore() {
  auto read = [this] { return store_->load(); };
  Result<StateStore::Loaded> loaded = co_await io::run_blocking(loop_, std::move(read));
  if (!loaded.ok()) {
    logger_.error("client state cannot be read; starting without it", {{"error", loaded.error()}});
    co_return;
  }
  for (const std::string& damaged : loaded->damaged) logger_.error("damaged state record; its alloc is lost", {{"what", damaged}});
  for (StoredAlloc& stored : loaded->allocs) {
    std::string id = stored.alloc->id();
    auto copy = std::make_unique<schema::Allocation>(*stored.alloc);
    auto runner = std::make_unique<AllocRunner>(*context_, hooks_, std::move(copy), [this, id] { mark(id); });
    runner->restore(std::move(stored));
    if (!runner->desired_to_run() || history_.orphans.contains(id)) runner->request_stop(TaskMachine::KillMode::kOrderly);
    allocs_[id] = std::move(runner);
    dirty_.insert(id);
  }
  if (!allocs_.empty()) logger_.info("restored allocations", {{"count", allocs_.size()}});
}

// ---- Registration and heartbeats ----

io::Task<Result<>> Client::register_and_report() {
  Result<ServerLink::Registered> taken = co_await register_as_whom_we_are();
  if (!taken.ok() && taken.error().code() == Code::kExists) co_await stand_refused(taken.error());
  STEPPE_CO_TRY(ServerLink::Registered registered, std::move(taken));
  ttl_ = registered.heartbeat_ttl;
  STEPPE_CO_TRY_VOID(co_await compare_history());
  if (!waiting_.empty()) co_return Result<>();
  registered_.set();
  back_in_touch_.pulse();
  // Ready only after the servers know what our allocs are doing: else they would act on an old picture.
  const bool reports_all = report_all_ || context_->without_servers();
  if (reports_all) co_await mark_live_allocs();
  STEPPE_CO_TRY_VOID(co_await flush_updates(kCallLimit));
  if (reports_all) {
    report_all_ = false;
    reported_all_.pulse();
  }
  const MonoTime asked = loop_.now();
  STEPPE_CO_TRY(registered, co_await servers_.update_status(identity_.id, identity_.secret, "ready",
                                                            io::Deadline::in(loop_, kCallLimit, scope_.token())));
  ttl_ = registered.heartbeat_ttl;
  last_heartbeat_ = asked;
  if (!ready_) logger_.info("node is registered", {{"node_id", identity_.id}});
  ready_ = heartbeat_ok_ = true;
  co_return Result<>();
}

io::Task<Result<>> Client::heartbeat() {
  if (!waiting_.empty()) STEPPE_CO_TRY_VOID(co_await compare_history());
  if (node_changed_.is_set()) co_return Result<>();  // it registers first
  const bool waits = !waiting_.empty();
  const MonoTime asked = loop_.now();
  STEPPE_CO_TRY(const ServerLink::Registered beat, co_await servers_.update_status(identity_.id, identity_.secret, waits ? "initializing" : "ready",
                                                                                   io::Deadline::in(loop_, kCallLimit, scope_.token())));
  const bool late = !waits && context_->without_servers();
  ttl_ = beat.heartbeat_ttl;
  if (!waits) last_heartbeat_ = asked;
  // The servers may have given its allocations up meanwhile, and wait to hear of them.
  if (late || model::is_edge(node())) back_in_touch_.pulse();
  co_return Result<>();
}

void Client::link_changed() {
  link_changed_ = true;
  node_changed_.pulse();
}

io::Task<void> Client::serve_registration() {
  const bool edge = model::is_edge(node());
  bool known = false;
  io::Backoff backoff(loop_, rng_, kRetrySteps);
  while (!scope_.token().stop_requested()) {
    Result<> done;
    if (node_changed_.is_set()) known = false;
    // The servers may count it as disconnected, and then wait to hear of its allocations.
    if (edge && waiting_.empty() && loop_.now() - last_heartbeat_ > ttl_) known = false;
    node_changed_.reset();
    link_changed_ = false;
    if (!known) {
      done = co_await register_and_report();
      if (refused_) co_return;
      known = done.ok();
    } else {
      done = co_await heartbeat();
      // The servers forgot us (purged, or their state was lost): start over.
      if (!done.ok() && done.error().code() == Code::kNotFound) known = false;
      // A copy of this node has spoken for it, and for its allocs.
      if (!done.ok() && done.error().code() == Code::kExists) {
        for (const auto& [id, alloc] : allocs_) mark(id);
        node_changed_.set();
      }
    }
    heartbeat_ok_ = done.ok() && waiting_.empty();
    if (done.ok()) backoff.reset();
    else logger_.warn("servers do not answer", {{"error", done.error()}});
    // Half to three quarters of the TTL: one lost beat leaves time for another.
    Duration half = std::max<Duration>(ttl_ / 2, std::chrono::milliseconds(100));
    Duration pause = !done.ok() ? std::min(backoff.next(), std::max<Duration>(half, kRetryBase))
                                : half + Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(half.count()) / 2 + 1)));
    if (edge && done.ok()) pause = half;  // That is its ping interval.
    if (link_changed_ && !done.ok()) continue;
    (void)co_await node_changed_.wait(io::Deadline::in(loop_, pause, scope_.token()));
  }
}

// Where no server is heard, the node itself ends what its job wants ended then: elsewhere a replacement is about to start.
io::Task<void> Client::end_cut_off() {
  while (!scope_.token().stop_requested()) {
    io::Deadline next{.stop = scope_.token()};
    for (const auto& [id, alloc] : allocs_) {
      const Duration stop_after = stop_when_alone_after(alloc->alloc());
      if (stop_after == Duration::zero() || alloc->finished()) continue;
      const Duration patience = patience_alone(stop_after, ttl_, config_.heartbeat_held);
      const MonoTime now = loop_.now(), end = last_heartbeat_ + patience;
      if (end <= now) alloc->end_cut_off();
      next.at = std::min(next.at, end > now ? end : now + patience);  // somebody may have it run again
    }
    (void)co_await allocs_changed_.wait(std::move(next));
  }
}

// An address may come after the agent has started, or change. What runs keeps the one that it was given.
io::Task<void> Client::watch_network() {
  if (!config_.refresh_network) co_return;
  while ((co_await io::sleep_until(loop_, next_tick(loop_.now(), config_.network_interval), scope_.token())).ok()) {
    auto work = [this, before = context_->node]() -> std::shared_ptr<const schema::Node> {
      auto node = std::make_shared<schema::Node>(*before);
      return config_.refresh_network(*node) ? node : nullptr;
    };
    std::shared_ptr<const schema::Node> changed = co_await io::run_blocking(loop_, std::move(work));
    if (!changed) continue;
    logger_.info("the node's network has changed", {{"http", changed->http_addr()}});
    auto node = std::make_shared<schema::Node>(*changed);
    fill_meta(*node);  // may have changed meanwhile
    fill_devices(*node);
    context_->node = std::move(node);
    node_changed_.set();
  }
}

// ---- Allocs ----

void Client::add(std::unique_ptr<schema::Allocation> alloc) {
  std::string id = alloc->id();
  if (AllocRunner* known = find(id)) {
    // Servers that were restored from a snapshot have forgotten what we told them since.
    const bool forgotten = !known->recovering() && known->status()->client_status() != alloc->client_status();
    if (config_.containers != nullptr && model::is_edge(node())) scope_.spawn(config_.containers->follow_ports(alloc->id(), alloc->allocated_resources()));
    updates_->deliver(*known, std::move(alloc));
    if (forgotten) mark(id);
    allocs_changed_.pulse();
    return;
  }
  if (leaving_ || refused_) return;
  if (!Uuid::parse(id).ok()) {
    logger_.error("alloc with an id that is no UUID", {{"alloc_id", id.substr(0, 64)}});
    return;
  }
  alloc = updates_->hold_if_successor(std::move(alloc));
  if (alloc == nullptr) return;
  if (model::client_terminal(*alloc)) return;  // collected here already, or given up by the servers
  context_->state.post(StateWrite::alloc(*alloc));
  auto runner = std::make_unique<AllocRunner>(*context_, hooks_, std::move(alloc), [this, id] { mark(id); });
  AllocRunner& started = *runner;
  allocs_[id] = std::move(runner);
  mark(id);
  allocs_changed_.pulse();
  started.start();
  // Stopped before we saw it, or our record of it is lost: the servers wait to hear that it is over.
  if (!started.desired_to_run()) started.request_stop(TaskMachine::KillMode::kOrderly);
  else if (model::ordered_version(started.alloc(), started.alloc().job().version())) updates_->deliver(started, std::make_unique<schema::Allocation>(started.alloc()));
}

AllocRunner* Client::find(std::string_view alloc_id) {
  auto found = allocs_.find(alloc_id);
  return found == allocs_.end() ? nullptr : found->second.get();
}

io::Task<void> Client::watch_allocs() {
  uint64_t index = 0;
  io::Backoff backoff(loop_, rng_, kRetrySteps);
  (void)co_await registered_.wait({.stop = scope_.token()});
  while (!scope_.token().stop_requested()) {
    if (!waiting_.empty()) {
      index = 0;
      (void)co_await back_in_touch_.wait({.stop = scope_.token()});
      continue;
    }
    auto changed = co_await servers_.get_client_allocs(identity_.id, identity_.secret, index,
                                                       io::Deadline::in(loop_, kBlockingQuery + kCallLimit, scope_.token()));
    if (refused_) co_return;
    Result<bool> fetched = false;
    if (changed.ok()) {
      context_->disk_tokens = std::move(changed->disk_tokens);
      gate_->note_listed(changed->allocs);
      fetched = co_await fetch_changed(changed->allocs);
    } else {
      fetched = changed.error();
    }
    if (std::exchange(reclaim_due_, false)) {
      co_await reclaim_lost();
      index = 0;
      continue;
    }

    Result<> done;
    if (fetched.ok()) {
      std::set<std::string> listed;
      for (const auto& [id, modified] : changed->allocs) listed.insert(id);
      updates_->follow_servers(listed);
      const bool holds_some = !seen_.empty() && !listed.empty();
      // A restore may take a node's volumes from the servers and leave its allocations as they are.
      const bool doubtful = *fetched ? !changed->same_history : config_.volumes != nullptr;
      done = co_await drop_gone(std::move(listed), doubtful || index == 0);
      if (holds_some && seen_.empty()) changed->index = 0;  // another history was adopted: all is fetched again
    } else {
      done = fetched.error();
    }
    if (scope_.token().stop_requested()) co_return;
    // The next server may have another history, in which this index is far ahead.
    index = done.ok() && changed->index >= index ? changed->index : 0;
    if (done.ok()) {
      backoff.reset();
      continue;
    }
    logger_.warn("allocs cannot be watched", {{"error", done.error()}});
    (void)co_await back_in_touch_.wait(io::Deadline::in(loop_, backoff.next(), scope_.token()));
  }
}

// False: nothing had changed.
io::Task<Result<bool>> Client::fetch_changed(std::map<std::string, uint64_t> listed) {
  std::vector<std::string> wanted;
  for (const auto& [id, modified] : listed) {
    auto seen = seen_.find(id);
    if (seen == seen_.end() || seen->second < modified) wanted.push_back(id);
  }
  // A stop decides whether a new allocation has to wait.
  const auto has_runner = [this](const std::string& id) { return find(id) != nullptr; };
  std::ranges::stable_partition(wanted, has_runner);
  for (size_t at = 0; at < wanted.size(); at += kAllocsPerFetch) {
    std::vector<std::string> part(wanted.begin() + static_cast<ptrdiff_t>(at),
                                  wanted.begin() + static_cast<ptrdiff_t>(std::min(at + kAllocsPerFetch, wanted.size())));
    STEPPE_CO_TRY(auto fetched, co_await servers_.get_allocs(identity_.secret, std::move(part), io::Deadline::in(loop_, kCallLimit, scope_.token())));
    std::ranges::stable_partition(fetched, [&](const auto& alloc) { return has_runner(alloc->id()); });
    for (auto& alloc : fetched) {
      if (should_reclaim(*alloc)) {
        reclaim_due_ = true;
        continue;
      }
      seen_[alloc->id()] = std::max(alloc->alloc_modify_index(), listed[alloc->id()]);
      add(std::move(alloc));
    }
  }
  co_return !wanted.empty();
}

// Before the next alloc can come: whatever stands in the directories and belongs to none that is known, is nobody's.
io::Task<void> Client::clear_leftovers_once(std::set<std::string> wanted) {
  if (std::exchange(leftovers_cleared_, true)) co_return;
  // What the servers list and we did not take is over for them: if it still runs here, only its record was lost.
  std::set<std::string, std::less<>> known;
  for (const std::string& id : wanted) {
    if (!seen_.contains(id)) known.insert(id);
  }
  for (const auto& [id, alloc] : allocs_) {
    known.insert(id);
    known.insert(alloc->alloc().previous_allocation());  // whose disk it may inherit
  }
  auto work = [this, &known] { return clear_leftovers(drivers_, *alloc_root_, known); };
  Leftovers found = co_await io::run_blocking(loop_, std::move(work));
  if (config_.containers != nullptr && found.problems.empty()) co_await config_.containers->release_all_but(std::move(known));
  if (config_.volumes != nullptr) config_.volumes->allocs_known();
  for (const std::string& id : found.tasks) logger_.warn("ended a task that an earlier agent left and nobody knows", {{"task", id}});
  for (const std::string& id : found.directories) logger_.info("removed the directory of an unknown allocation", {{"alloc_id", id}});
  for (const std::string& what : found.problems) logger_.warn("cleanup after an earlier agent failed", {{"error", what}});
}

// What the servers no longer list was collected there, unless their history has changed: it vanishes here, too.
io::Task<Result<>> Client::drop_gone(std::set<std::string> listed, bool news) {
  std::set<std::string> gone;
  for (const auto& [id, alloc] : allocs_) {
    if (!listed.contains(id) && !history_.orphans.contains(id) && !collecting_.contains(id)) gone.insert(id);
  }
  if (news || !gone.empty()) {
    STEPPE_CO_TRY(gone, co_await compare_history());
  }
  if (!waiting_.empty()) co_return Result<>();
  co_await clear_leftovers_once(listed);
  compared_ = true;
  allow_confirmed(listed);
  std::erase_if(seen_, [&](const auto& entry) { return !listed.contains(entry.first); });
  const std::set<std::string> kept = co_await gate_->choose_kept_disks(gone, scope_.token());
  for (const std::string& id : gone) {
    AllocRunner* alloc = find(id);
    if (alloc != nullptr && kept.contains(id)) alloc->request_stop(TaskMachine::KillMode::kOrderly);
    else if (collecting_.insert(id).second) scope_.spawn(destroy(id));
  }
  co_return Result<>();
}

io::Task<void> Client::destroy(std::string alloc_id) {
  AllocRunner* alloc = find(alloc_id);
  if (alloc != nullptr) {
    Result<> done = co_await alloc->destroy(scope_.token());
    if (!done.ok() && done.error().code() == Code::kCancelled) co_return;  // we leave; the next agent learns of it, too
    if (!done.ok()) logger_.warn("alloc is not removed", {{"alloc_id", alloc_id}, {"error", done.error()}});
    updates_->forget(alloc_id);
    if (!leaving_) allocs_.erase(alloc_id);  // else somebody waits for its end
    dirty_.erase(alloc_id);
    reclaimed_.erase(alloc_id);
  }
  collecting_.erase(alloc_id);
}

// ---- Updates ----

void Client::mark(const std::string& alloc_id) {
  if (config_.logs != nullptr) config_.logs->alloc_changed(alloc_id);
  dirty_.insert(alloc_id);
  dirty_event_.set();
}

io::Task<Result<>> Client::flush_updates(Duration limit) {
  std::set<std::string> sending = std::exchange(dirty_, {});
  sending_.insert(sending.begin(), sending.end());
  dirty_event_.reset();
  std::vector<std::unique_ptr<schema::Allocation>> states;
  for (const std::string& id : sending) {
    AllocRunner* alloc = find(id);
    if (!waiting_.empty() || history_.orphans.contains(id)) continue;  // these servers do not know it
    if (alloc != nullptr && !alloc->recovering()) states.push_back(alloc->status());  // it marks itself once it is recovered
  }
  std::vector<std::string> judged;
  for (const auto& state : states) {
    gate_->describe(*state);
    updates_->describe(*state);
    if (state->deployment_status().has_healthy()) judged.push_back(state->id());
  }
  Result<> sent;
  if (!states.empty() && !refused_) {
    io::Deadline deadline = io::Deadline::in(loop_, limit);
    sent = co_await servers_.update_allocs(identity_.id, identity_.secret, std::move(states), deadline);
    reports_fail_ = !sent.ok();
  }
  for (const std::string& id : judged) {
    if (AllocRunner* alloc = find(id); alloc != nullptr && sent.ok()) alloc->note_reported();
  }
  for (const std::string& id : sending) {
    // A registration reports beside send_updates(). If one report has overtaken the other, the servers may have the older state.
    const bool has_overlapped = sending_.erase(id) == 0;
    if (!sent.ok() || has_overlapped) mark(id);
  }
  co_return sent;
}

io::Task<void> Client::send_updates() {
  io::Backoff backoff(loop_, rng_, kRetrySteps);
  Duration pause = kUpdateLeast;
  int prompt = kPromptReports;
  (void)co_await registered_.wait({.stop = scope_.token()});
  while (!scope_.token().stop_requested()) {
    const MonoTime quiet_since = loop_.now();
    Result<> waited = co_await dirty_event_.wait({.stop = scope_.token()});
    if (!waited.ok()) co_return;
    if (loop_.now() - quiet_since >= kUpdateMost) prompt = kPromptReports;
    if (prompt > 0) pause = kPromptPause;
    (void)co_await io::sleep_for(loop_, pause, scope_.token());
    const auto begin = loop_.now();
    Result<> sent = co_await flush_updates(kCallLimit);
    // Servers that take long are asked less often, for more at once.
    pause = std::clamp<Duration>(loop_.now() - begin, kUpdateLeast, kUpdateMost);
    prompt = pause > kUpdateLeast ? 0 : std::max(prompt - 1, 0);
    if (sent.ok()) {
      backoff.reset();
      continue;
    }
    logger_.warn("alloc states are not reported", {{"error", sent.error()}});
    (void)co_await back_in_touch_.wait(io::Deadline::in(loop_, backoff.next(), scope_.token()));
  }
}

// ---- Garbage ----

// What the servers were not told of is kept: once it is gone here, nobody could say how it ended.
bool Client::reported(const std::string& alloc_id) const { return !dirty_.contains(alloc_id) && !sending_.contains(alloc_id); }

std::vector<std::string> Client::finished_oldest_first() const {
  std::vector<std::pair<int64_t, std::string>> found;
  const std::set<std::string> reserves = model::is_edge(node()) ? fallback_reserves(allocs_) : std::set<std::string>();
  for (const auto& [id, alloc] : allocs_) {
    if (!waiting_.empty() || history_.orphans.contains(id) || reserves.contains(id)) continue;
    if (alloc->disk().over() == 0 && gate_->records().holds_sticky_disk(alloc->alloc())) continue;
    if (alloc->disk().over() == 0 && holds_stopped_layers(gate_->node(), alloc->alloc())) continue;
    if (gate_->keeps_disk(id)) continue;
    if (alloc->finished() && !alloc->disk().wanted() && reported(id) && !collecting_.contains(id)) found.emplace_back(alloc->finished_at().unix_ns, id);
  }
  std::ranges::sort(found);
  std::vector<std::string> out;
  for (auto& [at, id] : found) out.push_back(std::move(id));
  return out;
}

io::Task<void> Client::collect_garbage() {
  while (!scope_.token().stop_requested()) {
    Result<> slept = co_await io::sleep_for(loop_, config_.gc_interval, scope_.token());
    if (!slept.ok()) co_return;
    co_await updates_->sweep(config_.gc_disk_usage_threshold);
    Result<kernel::FileSystemUsage> usage = co_await look_at_disk();
    bool full = usage.ok() && (usage->used_percent > config_.gc_disk_usage_threshold ||
                               usage->inodes_used_percent > config_.gc_inode_usage_threshold);
    std::vector<std::string> finished = finished_oldest_first();
    const size_t most = config_.gc_max_allocs + history_.orphans.size();
    size_t excess = allocs_.size() > most ? allocs_.size() - most : 0;
    if (full) excess = std::max<size_t>(excess, config_.gc_parallel_destroys);
    for (size_t i = 0; i < std::min(excess, finished.size()); ++i) {
      if (!collecting_.insert(finished[i]).second) continue;
      logger_.info("collecting a finished alloc", {{"alloc_id", finished[i]}, {"disk_full", full}});
      co_await destroy(finished[i]);
    }
  }
}

io::Task<Result<kernel::FileSystemUsage>> Client::look_at_disk() {
  auto work = [this]() -> Result<kernel::FileSystemUsage> {
    STEPPE_TRY(kernel::Fd root, alloc_root_->open_directory("."));
    return config_.disk_usage(root);
  };
  co_return co_await io::run_blocking(loop_, std::move(work));
}

// What the next start can use is made while nothing starts: in a burst of starts the making would only slow them.
io::Task<void> Client::keep_prepared() {
  io::HangGuard guard(loop_);  // a standby executor may look at paths of the host
  for (;;) {
    for (auto& [name, driver] : drivers_) {
      auto work = [driver] { return driver->prepare(); };
      Result<> ready = co_await guard.run(std::move(work), io::Deadline::in(loop_, kCallLimit, scope_.token()));
      if (!ready.ok()) logger_.debug("nothing stands ready for the next start", {{"driver", name}, {"error", ready.error()}});
    }
    Result<> began = co_await context_->started.wait({.stop = scope_.token()});
    if (!began.ok()) co_return;
    Result<> quiet = co_await io::sleep_for(loop_, kQuietAfterStart, scope_.token());
    if (!quiet.ok()) co_return;
  }
}

io::Task<Result<>> Client::collect(std::string alloc_id) {
  AllocRunner* alloc = find(alloc_id);
  if (alloc == nullptr) co_return Error(Code::kNotFound, "alloc not found");
  if (!alloc->finished()) co_return Error(Code::kUnavailable, "alloc " + alloc_id + " is still running");
  if (!reported(alloc_id)) (void)co_await flush_updates(kCallLimit);
  if (!reported(alloc_id)) co_return Error(Code::kUnavailable, "alloc " + alloc_id + " has ended, but the servers could not be told yet");
  if (collecting_.insert(alloc_id).second) co_await destroy(alloc_id);
  co_return Result<>();
}

io::Task<void> Client::collect_all() {
  if (ready() && config_.containers != nullptr) co_await config_.containers->keep_ways_back(allocs_to_go_back_to(allocs_));
  for (const std::string& id : finished_oldest_first()) {
    if (collecting_.insert(id).second) co_await destroy(id);
  }
}

}  // namespace steppe::client
