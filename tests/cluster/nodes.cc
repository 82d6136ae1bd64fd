#include "tests/cluster/nodes.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/assert.h"
#include "tests/cluster/whole_client.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCallLimit = 30s;
constexpr Duration kBlockingQuery = 5min;

std::vector<int64_t> ports_of(const schema::Allocation& alloc) {
  std::vector<int64_t> out;
  for (const auto& port : alloc.allocated_resources().shared().ports()) out.push_back(port.value());
  return out;
}

}  // namespace

void Ground::begins(const std::string& alloc, Process process) {
  ++begun_;
  std::string wrong;
  if (const auto twin = running_.find(alloc); twin != running_.end())
    wrong = std::format("alloc {} runs on {} and is started on {}", alloc, twin->second.node, process.node);
  if (over_.contains(alloc)) wrong = std::format("alloc {} is over and is started again on {}", alloc, process.node);
  for (const auto& [other, one] : running_) {
    for (const int64_t port : process.ports) {
      if (one.node != process.node || !std::ranges::contains(one.ports, port) || (given_up && given_up(other)))
        continue;
      wrong = std::format("port {} of {} is taken by {} and given to {}", port, process.node, other, alloc);
    }
  }
  if (violation_.empty()) violation_ = wrong;
  running_[alloc] = std::move(process);
}

void Ground::forgotten(const std::string& alloc) {
  if (violation_.empty() && running_.contains(alloc) && wanted && wanted(alloc))
    violation_ = std::format("alloc {} is ended by its client, and is wanted", alloc);
}

void Ground::ends(const std::string& alloc) { running_.erase(alloc); }

SimNode::SimNode(sim::SimLoop& loop, Rng& rng, sim::SimNetwork& network, Ground& ground, std::string ip, Mutant mutant)
    : loop_(loop), own_loop_(loop), rng_(rng), network_(network), ground_(ground), ip_(std::move(ip)), mutant_(mutant) {
  id_ = NodeId::random(rng).text();
  secret_ = Uuid::random(rng).text();
  if (mutant < Mutant::kClientForgetsAnAlloc)
    whole_ = std::make_unique<WholeClient>(*this, rng, ground, client::NodeIdentity{id_, secret_});
}

MonoTime SimNode::last_beat() const { return whole_ != nullptr ? whole_->last_beat() : last_beat_; }

client::Client* SimNode::client() { return whole_ != nullptr ? whole_->client() : nullptr; }

void SimNode::keep_records_in(Ledger& ledger) { whole_->keep_records_in(ledger); }

SimNode::~SimNode() {
  end(End::kKilled);
  const bool gone = loop_.run_until([this] { return dying_ == 0; }, 10min);
  STEPPE_ASSERT(gone);
}

void SimNode::boot(const std::vector<std::string>& servers, bool trace) {
  STEPPE_ASSERT(program_ == nullptr);
  if (mutant_ == Mutant::kClientForgetsWhoItIs && !kept_.empty()) id_ = NodeId::random(rng_).text();
  auto held = std::make_shared<Program>(own_loop_);
  held->network = network_.host(ip_);
  held->resolver = endpoint::open_resolver();
  held->dispatcher = std::make_unique<endpoint::Dispatcher>(*held->resolver, own_loop_);
  held->reach = plant_in_routes(mutant_, held->ways);
  endpoint::Reach& reach = held->reach != nullptr ? *held->reach : held->ways;
  held->router = std::make_unique<endpoint::Router>(own_loop_, *held->dispatcher, reach);
  const std::string name = "client-" + ip_.substr(ip_.rfind('.') + 1);
  connections::Pool::Settings connections{.credentials = *tls::Credentials::generate(name)};
  connections.card = {.region = "global", .name = name, .node_id = id_};
  held->conn_pool = std::make_unique<connections::Pool>(
      own_loop_, *held->network, rng_, machine_log(ip_, own_loop_, trace), *held->router, std::move(connections));
  held->ways.attach(*held->conn_pool, nullptr);
  held->asks = plant_in_client(mutant_, *held->router);
  endpoint::Caller& asks = held->asks != nullptr ? *held->asks : *held->router;
  held->link = std::make_unique<client::EndpointLink>(asks, own_loop_, "global");
  std::vector<connections::ServerAddress> addresses;
  addresses.reserve(servers.size());
  for (const std::string& server : servers) addresses.push_back({server, 4647});
  held->link->on_servers = [pool = held->conn_pool.get(), addresses](const std::vector<std::string>& heard) {
    std::vector<connections::ServerAddress> all = addresses;
    for (const std::string& text : heard) all.push_back(*connections::ServerAddress::parse(text, 4647));
    pool->hold_one(std::move(all));
  };
  held->conn_pool->hold_one(std::move(addresses));
  program_ = held;
  if (whole_ != nullptr) {
    held->scope.spawn(whole_->run(*held->link, asks, *node(), machine_log(ip_, own_loop_, trace), held->scope.token()));
    return;
  }
  restore(held);
  held->scope.spawn(serve_registration(held));
  held->scope.spawn(watch_allocs(held));
  held->scope.spawn(send_updates(held));
}

void SimNode::end(End how) {
  // Tasks outlive a killed program, but no power cut.
  if (program_ == nullptr && whole_ != nullptr && how == End::kPowerCut) whole_->end(how);
  if (program_ == nullptr) return;
  program_->over = true;
  if (whole_ != nullptr) whole_->end(how);
  network_.end_processes(ip_, how == End::kPowerCut ? sim::SimNetwork::End::kSilence : sim::SimNetwork::End::kReset);
  if (how == End::kPowerCut) {
    for (const auto& [id, run] : processes_) ground_.ends(id);
    processes_.clear();
    exits_.clear();
  }
  ++dying_;
  io::start_root(loop_, bury(std::exchange(program_, nullptr)), [this] { --dying_; });
}

io::Task<void> SimNode::bury(Held held) {
  held->scope.request_stop();
  co_await held->scope.join();
  co_await held->conn_pool->stop();
  while (held->dispatcher->busy()) (void)co_await io::sleep_for(loop_, 10ms, {});
  (void)co_await io::sleep_for(loop_, 1s, {});
}

// What the program before wrote down, beside what still runs.
void SimNode::restore(const Held& held) {
  if (mutant_ == Mutant::kClientForgetsAnAlloc && !kept_.empty()) kept_.erase(kept_.begin());
  if (mutant_ == Mutant::kClientForgetsWhatIsOver)
    std::erase_if(kept_, [](const auto& entry) { return entry.second.over(); });
  for (auto& [id, kept] : kept_) {
    mark(id);
    if (const auto exit = exits_.find(id); exit != exits_.end()) {
      kept.status = exit->second ? "failed" : "complete";
      kept.finished = own_loop_.wall().unix_ns;
      ground_.is_over(id);
    }
    if (kept.over()) continue;
    if (!kept.wanted()) held->scope.spawn(stop_alloc(held, id));
    else if (!processes_.contains(id)) held->scope.spawn(run_alloc(held, id));
    else if (!kept.healthy) held->scope.spawn(watch_health(held, id));
  }
  exits_.clear();
}

// ---- Registration ----

Duration SimNode::backoff(int failures) {
  const Duration base = std::min<Duration>(15s, Duration(1s) * (1 << std::min(failures, 4)));
  return base + Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(base.count()))));
}

std::shared_ptr<const schema::Node> SimNode::node() const {
  auto out = std::make_shared<schema::Node>();
  out->set_id(id_);
  out->set_secret_id(secret_);
  out->set_name("client-" + ip_.substr(ip_.rfind('.') + 1));
  out->set_datacenter("dc1");
  out->set_node_pool("default");
  (*out->mutable_attributes())["kernel.name"] = "linux";
  if (is_machine) (*out->mutable_attributes())["os.name"] = "steppe";
  (*out->mutable_attributes())["driver.mock"] = "1";
  schema::DriverInfo& driver = (*out->mutable_drivers())["mock"];
  driver.set_detected(true);
  driver.set_healthy(true);
  schema::NodeResources& resources = *out->mutable_node_resources();
  resources.mutable_cpu()->set_cpu_shares(3000);
  resources.mutable_cpu()->set_total_cpu_cores(3);
  resources.mutable_memory()->set_memory_mb(8000);
  resources.mutable_disk()->set_disk_mb(100'000);
  resources.set_min_dynamic_port(20000);
  resources.set_max_dynamic_port(20030);
  schema::NodeNetworkResource& network = *resources.add_node_networks();
  network.set_mode("host");
  network.set_device("eth0");
  schema::NodeNetworkAddress& address = *network.add_addresses();
  address.set_alias("default");
  address.set_address(ip_);
  return out;
}

io::Task<Result<>> SimNode::register_and_report(Held held) {
  const std::stop_token stop = held->scope.token();
  STEPPE_CO_TRY(client::ServerLink::Registered registered,
                co_await held->link->register_node(node(), io::Deadline::in(own_loop_, kCallLimit, stop)));
  held->ttl = registered.heartbeat_ttl;
  held->registered.set();
  // Ready only after the servers know what its allocs are doing: else they would act on an old picture.
  STEPPE_CO_TRY_VOID(co_await flush(held));
  const MonoTime asked = own_loop_.now();
  STEPPE_CO_TRY(registered, co_await held->link->update_status(id_, secret_, "ready",
                                                               io::Deadline::in(own_loop_, kCallLimit, stop)));
  held->ttl = registered.heartbeat_ttl;
  last_beat_ = asked;
  co_return Result<>();
}

io::Task<void> SimNode::serve_registration(Held held) {
  const std::stop_token stop = held->scope.token();
  bool known = false;
  int failures = 0;
  while (!stop.stop_requested()) {
    Result<> done;
    if (!known) {
      done = co_await register_and_report(held);
      known = done.ok();
    } else {
      const MonoTime asked = own_loop_.now();
      auto beat =
          co_await held->link->update_status(id_, secret_, "ready", io::Deadline::in(own_loop_, kCallLimit, stop));
      if (beat.ok()) {
        held->ttl = beat->heartbeat_ttl;
        last_beat_ = asked;
      } else {
        done = beat.error();
        if (beat.error().code() == Code::kNotFound) known = false;
      }
    }
    failures = done.ok() ? 0 : std::min(failures + 1, 10);
    const Duration half = std::max<Duration>(held->ttl / 2, 100ms);
    const Duration pause =
        failures > 0 ? std::min(backoff(failures - 1), std::max<Duration>(half, 1s))
                     : half + Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(half.count()) / 2 + 1)));
    (void)co_await io::sleep_for(own_loop_, pause, stop);
  }
}

// ---- Allocs ----

io::Task<void> SimNode::watch_allocs(Held held) {
  const std::stop_token stop = held->scope.token();
  uint64_t index = 0;
  int failures = 0;
  (void)co_await held->registered.wait({.stop = stop});
  while (!stop.stop_requested()) {
    auto changed = co_await held->link->get_client_allocs(
        id_, secret_, index, io::Deadline::in(own_loop_, kBlockingQuery + kCallLimit, stop));
    Result<> done;
    if (!changed.ok()) done = changed.error();
    else done = co_await fetch(held, changed->allocs);
    if (stop.stop_requested()) co_return;
    if (!done.ok()) {
      (void)co_await io::sleep_for(own_loop_, backoff(failures++), stop);
      continue;
    }
    failures = 0;
    index = changed->index < index ? 0 : changed->index;
    // What the servers no longer list was collected there: it vanishes here, too.
    std::vector<std::string> gone;
    for (const auto& [id, kept] : kept_) {
      if (!changed->allocs.contains(id)) gone.push_back(id);
    }
    for (const std::string& id : gone) {
      ground_.forgotten(id);
      if (processes_.erase(id) != 0) ground_.ends(id);
      kept_.erase(id);
      held->dirty.erase(id);
    }
  }
}

io::Task<Result<>> SimNode::fetch(Held held, std::map<std::string, uint64_t> changed) {
  std::vector<std::string> wanted;
  for (const auto& [id, modified] : changed) {
    const auto seen = held->seen.find(id);
    if (seen == held->seen.end() || seen->second < modified) wanted.push_back(id);
  }
  if (wanted.empty()) co_return Result<>();
  if (mutant_ == Mutant::kClientSkipsWhatItCouldNotFetch) {
    for (const std::string& id : wanted) held->seen[id] = changed[id];
  }
  STEPPE_CO_TRY(auto fetched,
                co_await held->link->get_allocs(secret_, std::move(wanted),
                                                io::Deadline::in(own_loop_, kCallLimit, held->scope.token())));
  if (held->over) co_return Error(Code::kCancelled, "the client ends");
  for (auto& alloc : fetched) {
    held->seen[alloc->id()] = std::max(alloc->alloc_modify_index(), changed[alloc->id()]);
    add(held, std::shared_ptr<const schema::Allocation>(std::move(alloc)));
  }
  co_return Result<>();
}

void SimNode::add(const Held& held, std::shared_ptr<const schema::Allocation> alloc) {
  const std::string id = alloc->id();
  const auto known = kept_.find(id);
  if (known != kept_.end()) {
    const bool was_wanted = known->second.wanted();
    known->second.alloc = std::move(alloc);
    if (was_wanted && !known->second.wanted() && !known->second.over()) held->scope.spawn(stop_alloc(held, id));
    return;
  }
  if (model::client_terminal(*alloc)) return;
  Kept& kept = kept_[id];
  kept.alloc = std::move(alloc);
  if (kept.wanted()) held->scope.spawn(run_alloc(held, id));
  else held->scope.spawn(stop_alloc(held, id));
}

io::Task<void> SimNode::run_alloc(Held held, std::string id) {
  const std::stop_token stop = held->scope.token();
  (void)co_await io::sleep_for(own_loop_, std::chrono::milliseconds(5 + rng_.below(100)), stop);
  const auto kept = kept_.find(id);
  if (held->over || kept == kept_.end() || !kept->second.wanted() || kept->second.over()) co_return;
  if (!processes_.contains(id) || mutant_ == Mutant::kClientForgetsAnAlloc) begin_process(id);
  kept->second.status = "running";
  kept->second.started = own_loop_.wall().unix_ns;
  mark(id);
  co_await watch_health(held, id);
}

io::Task<void> SimNode::watch_health(Held held, std::string id) {
  (void)co_await io::sleep_for(own_loop_, 1s, held->scope.token());
  const auto kept = kept_.find(id);
  if (held->over || kept == kept_.end() || kept->second.status != "running") co_return;
  kept->second.healthy = true;
  mark(id);
}

io::Task<void> SimNode::stop_alloc(Held held, std::string id) {
  if (mutant_ == Mutant::kClientDoesNotStop) co_return;
  (void)co_await io::sleep_for(own_loop_, std::chrono::milliseconds(5 + rng_.below(500)), held->scope.token());
  const auto kept = kept_.find(id);
  if (held->over || kept == kept_.end() || kept->second.over()) co_return;
  if (mutant_ != Mutant::kClientTellsTheEndTooEarly) {
    if (processes_.erase(id) != 0) ground_.ends(id);
  }
  kept->second.status = "complete";
  kept->second.finished = own_loop_.wall().unix_ns;
  mark(id);
  if (mutant_ != Mutant::kClientTellsTheEndTooEarly) co_return;
  (void)co_await io::sleep_for(own_loop_, 5s, {});
  if (processes_.erase(id) != 0) ground_.ends(id);
}

void SimNode::begin_process(const std::string& id) {
  const schema::Allocation& alloc = *kept_.at(id).alloc;
  ground_.begins(id, {.node = ip_, .job = alloc.job_id(), .ports = ports_of(alloc)});
  const uint64_t run = ++runs_;
  processes_[id] = run;
  const bool batch = alloc.job().type() == "batch";
  // Nobody places a failed instance of a system job anew before something else changes.
  const bool fails = tasks_fail && alloc.job().type() != "system" && rng_.chance(1, 6);
  if (!batch && !fails) return;
  const Duration lasts = std::chrono::milliseconds(100 + rng_.below(8000));
  own_loop_.start_timer(own_loop_.now() + lasts, [this, here = std::weak_ptr(here_), id, run, fails] {
    if (!here.expired()) process_ended(id, run, fails);
  });
}

void SimNode::process_ended(const std::string& id, uint64_t run, bool failed) {
  const auto process = processes_.find(id);
  if (process == processes_.end() || process->second != run) return;
  processes_.erase(process);
  ground_.ends(id);
  const auto kept = kept_.find(id);
  if (kept == kept_.end()) return;
  if (program_ == nullptr) {
    exits_[id] = failed;
    return;
  }
  kept->second.status = failed ? "failed" : "complete";
  kept->second.finished = own_loop_.wall().unix_ns;
  ground_.is_over(id);
  mark(id);
}

// ---- Updates ----

void SimNode::mark(const std::string& id) {
  if (program_ == nullptr) return;
  program_->dirty.insert(id);
  program_->dirty_event.set();
}

std::unique_ptr<schema::Allocation> SimNode::report(const std::string& id) const {
  const Kept& kept = kept_.at(id);
  auto out = std::make_unique<schema::Allocation>();
  out->set_id(id);
  out->set_node_id(id_);
  out->set_client_status(kept.status);
  schema::TaskState& task = (*out->mutable_task_states())["main"];
  task.set_state(kept.over() ? "dead" : kept.status);
  task.set_failed(kept.status == "failed");
  task.set_started_at(kept.started);
  task.set_finished_at(kept.finished);
  if (!kept.alloc->deployment_id().empty() && (kept.healthy || kept.status == "failed")) {
    out->mutable_deployment_status()->set_healthy(kept.healthy && kept.status != "failed");
    out->mutable_deployment_status()->set_timestamp(own_loop_.wall().unix_ns);
  }
  return out;
}

io::Task<Result<>> SimNode::flush(Held held) {
  const std::set<std::string> sending = std::exchange(held->dirty, {});
  held->dirty_event.reset();
  std::vector<std::unique_ptr<schema::Allocation>> states;
  std::vector<std::string> over;
  for (const std::string& id : sending) {
    if (!kept_.contains(id)) continue;
    states.push_back(report(id));
    if (kept_.at(id).over()) over.push_back(id);
  }
  if (states.empty()) co_return Result<>();
  Result<> sent = co_await held->link->update_allocs(id_, secret_, std::move(states),
                                                     io::Deadline::in(own_loop_, kCallLimit, held->scope.token()));
  if (sent.ok()) {
    for (const std::string& id : over) ground_.is_over(id);
  } else if (mutant_ != Mutant::kClientLosesUpdates) {
    held->dirty.insert(sending.begin(), sending.end());
    held->dirty_event.set();
  }
  co_return sent;
}

io::Task<void> SimNode::send_updates(Held held) {
  const std::stop_token stop = held->scope.token();
  int failures = 0;
  (void)co_await held->registered.wait({.stop = stop});
  while (!stop.stop_requested()) {
    Result<> waited = co_await held->dirty_event.wait({.stop = stop});
    if (!waited.ok()) co_return;
    (void)co_await io::sleep_for(own_loop_, 40ms, stop);
    const Result<> sent = co_await flush(held);
    failures = sent.ok() ? 0 : failures + 1;
    if (failures > 0) (void)co_await io::sleep_for(own_loop_, backoff(failures - 1), stop);
  }
}

}  // namespace steppe::cluster
