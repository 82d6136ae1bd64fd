#include "tests/cluster/fleet_seed.h"
#include "agent/schema/tenancy.pb.h"

#include <algorithm>
#include <format>

#include "agent/client/client.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/server/fleets/device_status.h"
#include "init/base/assert.h"
#include "tests/cluster/faults.h"
#include "tests/cluster/fleet_mutants.h"
#include "tests/cluster/sim_device.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLook = 5s;

struct FleetRelease {
  std::string name;
  std::string group = "app";
  int64_t max_parallel = 1;
  std::optional<uint64_t> max_failures = {};
  std::string faulty_part = {}, fault = {};
  Duration watch = 10s;
};

enum class Shape : uint8_t { kOneGroup, kProject };

schema::TaskGroup& add_part(const FleetRelease& release, const std::string& part, schema::Job& job) {
  schema::TaskGroup& group = *job.add_task_groups();
  group.set_name(part == "app" ? release.group : part);
  group.mutable_update()->set_max_parallel(release.max_parallel);
  group.mutable_update()->set_min_healthy_time(release.watch.count());
  group.mutable_update()->set_auto_revert(true);
  group.mutable_restart_policy()->set_attempts(1);
  group.mutable_restart_policy()->set_mode("fail");
  group.add_networks()->set_mode("host");

  schema::Task& task = *group.add_tasks();
  task.set_name(part);
  task.set_driver("mock");
  task.mutable_resources()->set_memory_mb(32);
  if (part == "db") return group;

  (*task.mutable_env())["PART"] = part;
  (*task.mutable_env())["RELEASE"] = release.name;
  if (part == release.faulty_part) (*task.mutable_env())["FAULT"] = release.fault;
  task.add_artifacts()->set_getter_source(std::format("https://builds.example.org/{}-{}", part, release.name));
  return group;
}

schema::JobRegisterRequest fleet_job(const FleetRelease& release, Shape shape) {
  schema::JobRegisterRequest request;
  schema::Job& job = *request.mutable_job();
  job.set_id("fleet");
  job.set_type("system");
  if (release.max_failures)
    (*job.mutable_meta())[job_settings::kMaxFailures.key] = std::to_string(*release.max_failures);

  schema::Port& port = *add_part(release, "app", job).mutable_networks(0)->add_reserved_ports();
  port.set_label("http");
  port.set_value(8080);

  schema::Template& values = *job.mutable_task_groups(0)->mutable_tasks(0)->add_templates();
  values.set_dest_path("secrets/device.env");
  values.set_envvars(true);
  values.set_embedded_tmpl(R"({{ $path := printf "nomad/nodes/%s/fleet" (env "node.unique.id") -}}
VALUE={{ if nomadVarExists $path }}{{ (nomadVar $path).VALUE }}{{ else }}fleet{{ end }})");
  if (shape == Shape::kOneGroup) return request;

  (*job.mutable_meta())[job_settings::kTogether.key] = "true";
  add_part(release, "db", job);
  auto& migration = *add_part(release, "migrate", job).mutable_meta();
  migration[job_settings::kOnce.key] = "true";
  migration[job_settings::kAfter.key] = "db";

  // It is restarted without end, as a Compose service is.
  schema::TaskGroup& api = add_part(release, "api", job);
  (*api.mutable_meta())[job_settings::kAfter.key] = "migrate:completed";
  api.mutable_restart_policy()->set_attempts(10);
  api.mutable_restart_policy()->set_mode("delay");
  return request;
}

class FleetRun {
 public:
  FleetRun(const World::Options& options, Shape shape, size_t count) : world_(options), shape_(shape) {
    world_.nodes.clear();
    for (size_t i = 1; i <= count; ++i) add_device(std::format("10.0.1.{}", i));
  }
  // The machines end before their devices.
  ~FleetRun() { world_.nodes.clear(); }
  FleetRun(const FleetRun&) = delete;

  SeedReport run() {
    faults_.heal();
    scope_.spawn(faults_.supervise());
    const auto is_ready = [](const auto& node) { return node->client() != nullptr && node->client()->ready(); };
    wait_until("all devices have joined", [&] { return std::ranges::all_of(world_.nodes, is_ready); });
    const auto many = static_cast<int64_t>(devices_.size() / 5);
    roll_out({.name = "first", .max_parallel = many});
    world_.loop.run_for(1min);

    for (size_t i = 0; i < devices_.size(); ++i) {
      devices_[i]->broken = i % 10 == 9;
      scope_.spawn(live(*world_.nodes[i], *devices_[i]));
    }
    scope_.spawn(restart_leaders());
    if (world_.options_.seed % 4 != 1) scope_.spawn(take_broker_away("second"));
    roll_out({.name = "second", .max_parallel = many});
    change_values();
    try_bad_release();

    hold_first_device();
    roll_out({.name = "third", .group = world_.options_.seed % 2 == 1 ? "renamed" : "app", .max_parallel = many});
    check_ports();
    check_no_mix();
    return finish();
  }

 private:
  void add_device(const std::string& ip) {
    const auto violate = [this, ip](const std::string& what) { world_.violate(std::format("{} on {}", what, ip)); };
    SimDevice& device = *devices_.emplace_back(std::make_unique<SimDevice>(world_.loop, world_.rng, violate));
    device.address = ip;

    SimNode& node = *world_.nodes.emplace_back(
        std::make_unique<SimNode>(world_.loop, world_.rng, world_.network, world_.ground, ip, world_.options_.mutant));
    node.tasks_fail = false;
    node.edge = true;
    node.device = &device;
  }

  void set_link(const SimNode& node, SimDevice& device, bool online) {
    device.set_online(online);
    for (const auto& server : world_.servers) {
      if (!online) world_.network.cut_both(node.ip(), server->ip());
      else world_.network.mend(node.ip(), server->ip());
      if (online) world_.network.mend(server->ip(), node.ip());
    }
  }

  io::Task<void> live(SimNode& node, SimDevice& device) {
    Rng& rng = world_.rng;
    while ((co_await io::sleep_for(world_.loop, std::chrono::seconds(20 + rng.below(500)), scope_.token())).ok()) {
      ++world_.faults;
      set_link(node, device, !device.online);
      if (device.online && rng.chance(1, 2))
        device.address = std::format("100.64.{}.{}", rng.below(250), rng.below(250));
      device.card_is_full = rng.chance(1, 10);
      if (!rng.chance(1, 8)) continue;

      (void)co_await io::sleep_for(world_.loop, std::chrono::milliseconds(rng.below(20'000)), scope_.token());
      node.end(End::kPowerCut);
    }
    set_link(node, device, true);
  }

  io::Task<void> restart_leaders() {
    while (
        (co_await io::sleep_for(world_.loop, std::chrono::minutes(10 + world_.rng.below(40)), scope_.token())).ok()) {
      world_.tell("the leader loses its power");
      if (SimServer* leader = world_.leader()) leader->end(End::kPowerCut);
    }
  }

  // The outage begins at any point of the release's update.
  io::Task<void> take_broker_away(std::string release) {
    const auto reach = static_cast<int64_t>(1 + world_.rng.below(devices_.size() * 8 / 10));
    const Duration length = std::array<Duration, 5>{12s, 50s, 90s, 4min, 12min}[world_.rng.below(5)];
    has_outage_ = true;
    while (reached_by({.name = release}) < reach && !scope_.token().stop_requested())
      (void)co_await io::sleep_for(world_.loop, kLook, scope_.token());

    world_.tell(std::format("the broker is away for {} s", length / 1s));
    for (const auto& device : devices_) device->set_broker_away(true);
    (void)co_await io::sleep_for(world_.loop, length, scope_.token());
    for (const auto& device : devices_) device->set_broker_away(false);

    // For a while after an outage, failures count against no version.
    (void)co_await io::sleep_for(world_.loop, 20min, scope_.token());
    has_outage_ = false;
  }

  // Every third device gets a value of its own, whether it is online or not.
  void change_values() {
    wait_until("the outage is long past", [&] { return !has_outage_; });
    wait_for_all("second");
    for (size_t i = 0; i < devices_.size(); i += 3) {
      schema::VariableWriteRequest request;
      request.set_variable_path(std::format("nomad/nodes/{}/fleet", world_.nodes[i]->node_id()));
      (*request.mutable_variable()->mutable_items())["VALUE"] = std::to_string(i);
      ask<endpoint::Method::kVariablesApply>(request);
    }

    for (size_t i = 0; i < devices_.size(); ++i) {
      const std::string wanted = i % 3 == 0 ? std::to_string(i) : "fleet";
      wait_until(std::format("{} has the value {}", world_.nodes[i]->ip(), wanted),
                 [&] { return devices_[i]->broken || devices_[i]->value() == wanted; });
    }
  }

  // What the servers say of the devices that are not done tells why something has not come about.
  void wait_until(const std::string& what, const std::function<bool()>& done) {
    for (const MonoTime limit = world_.loop.now() + 8h; world_.violation.empty() && !done();
         world_.loop.run_for(kLook)) {
      if (world_.loop.now() < limit || world_.leader() == nullptr) continue;

      const state::Snapshot snapshot = world_.leader()->replica().snapshot();
      if (const auto job = snapshot.job("default", "fleet")) {
        const schema::JobDevices all = server::describe_devices(snapshot, *job);
        for (const schema::JobDevice& one : all.devices()) {
          if (one.state() != server::device_state::kCurrent) world_.tell(one.ShortDebugString());
        }
      }
      world_.violate("stuck: not in time: " + what);
    }
  }

  template <endpoint::Method M>
  void ask(const typename endpoint::Messages<M>::Request& request) {
    wait_until("the servers answer", [&] {
      if (world_.leader() == nullptr) return false;
      const auto reply = world_.leader()->call<M>(request);
      if (!reply.ok()) world_.tell(std::string(reply.error().message()));
      return reply.ok();
    });
  }

  // Whether the job was reverted from this release.
  bool is_given_up(const std::string& release) {
    if (world_.leader() == nullptr) return false;
    const state::Snapshot snapshot = world_.leader()->replica().snapshot();
    const auto job = snapshot.job("default", "fleet");
    return job && job->decode().task_groups(0).tasks(0).env().at("RELEASE") != release;
  }

  bool runs_wholly(const SimDevice& device, const std::string& release) const {
    const std::multiset<std::string> working = device.releases();
    return working.size() == (shape_ == Shape::kProject ? 2U : 1U) && working.count(release) == working.size();
  }

  void wait_for_all(const std::string& release) {
    wait_until("each sound device runs " + release, [&] {
      if (is_given_up(release)) world_.violate("given up: the job was reverted from " + release);
      if (held_ != nullptr && held_->has_started(release)) world_.violate("not held: the held device runs " + release);
      return std::ranges::all_of(devices_, [&](const auto& device) {
        return device->broken || device.get() == held_ || runs_wholly(*device, release);
      });
    });
  }

  void roll_out(const FleetRelease& release) {
    world_.tell("the owner runs " + release.name);
    ask<endpoint::Method::kJobRegister>(fleet_job(release, shape_));
    wait_for_all(release.name);
  }

  FleetRelease choose_bad_release() {
    Rng& rng = world_.rng;
    FleetRelease bad{.name = "bad", .max_parallel = static_cast<int64_t>(1 + rng.below(3))};
    if (rng.chance(1, 2)) bad.max_failures = rng.below(3);

    const bool is_late = world_.options_.seed % 5 >= 3;
    constexpr const char* kParts[] = {"app", "api", "migrate"};
    bad.faulty_part = kParts[shape_ == Shape::kProject ? rng.below(is_late ? 2 : 3) : 0];
    bad.fault = is_late ? "late" : "early";
    if (is_late) bad.watch = 1min;
    return bad;
  }

  int64_t reached_by(const FleetRelease& release) const {
    return std::ranges::count_if(
        devices_, [&](const auto& device) { return !device->broken && device->has_started(release.name); });
  }

  // Counts the sound devices that have reported a crash of the newest version.
  size_t reported_crashes(const FleetRelease& bad) {
    if (world_.leader() == nullptr) return 0;
    const state::Snapshot snapshot = world_.leader()->replica().snapshot();
    const auto job = snapshot.job("default", "fleet");
    const auto has_crashed = [&](const state::AllocView& alloc) {
      if (!job || alloc.job().version() != job->version() || alloc.task_group() != bad.faulty_part) return false;
      const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
      return std::ranges::any_of(whole.task_states(), [](const auto& task) {
        return std::ranges::contains(task.second.events(), 1, &schema::TaskEvent::exit_code);
      });
    };

    size_t count = 0;
    for (size_t i = 0; i < devices_.size(); ++i) {
      if (devices_[i]->broken || !devices_[i]->has_started(bad.name)) continue;
      count += std::ranges::any_of(snapshot.allocs_by_node(*NodeId::parse(world_.nodes[i]->node_id())), has_crashed);
    }
    return count;
  }

  // The manual's bound.
  int64_t await_limit(const FleetRelease& bad) {
    const uint64_t tolerated = bad.max_failures.value_or(0);
    if (bad.fault == "early") return bad.max_parallel + static_cast<int64_t>(tolerated);

    wait_until("the bad version starts", [&] { return reached_by(bad) > 0; });
    const MonoTime began = world_.loop.now();
    wait_until("its crashes are reported", [&] { return reported_crashes(bad) > tolerated || is_given_up(bad.name); });
    return bad.max_parallel * (1 + (world_.loop.now() - began + kLook) / bad.watch);
  }

  void try_bad_release() {
    // A revert goes to the last stable version, and the last device may have only just started this one.
    wait_until("the good version is stable", [&] {
      if (world_.leader() == nullptr) return false;
      const state::Snapshot snapshot = world_.leader()->replica().snapshot();
      const auto job = snapshot.job("default", "fleet");
      return job && job->stable();
    });

    const FleetRelease bad = choose_bad_release();
    world_.tell(std::format("the owner runs a bad version, whose {} fails {}", bad.faulty_part, bad.fault));
    ask<endpoint::Method::kJobRegister>(fleet_job(bad, shape_));
    const int64_t limit = await_limit(bad);
    wait_until("the bad version is reverted", [&] { return is_given_up(bad.name); });
    world_.loop.run_for(10min);
    wait_for_all("second");

    const int64_t reached = reached_by(bad);
    world_.tell(std::format("the bad version has reached {} sound devices, and the limit is {}", reached, limit));
    if (reached > limit) world_.violate(std::format("past the limit: {} devices, not {}", reached, limit));
  }

  void hold_first_device() {
    schema::JobReleaseRequest request;
    request.set_job_id("fleet");
    request.set_hold(true);
    request.mutable_selector()->add_nodes(world_.nodes.front()->node_id());
    ask<endpoint::Method::kJobRelease>(request);
    held_ = devices_.front().get();
  }

  void check_ports() {
    scope_.request_stop();
    world_.loop.run_for(5min);
    wait_until("the held device runs its version",
               [&] { return world_.leader() != nullptr && runs_wholly(*held_, "second"); });
    if (!world_.violation.empty()) return;

    const state::Snapshot snapshot = world_.leader()->replica().snapshot();
    for (size_t i = 0; i < devices_.size(); ++i) {
      for (const state::AllocView& alloc : snapshot.allocs_by_node(*NodeId::parse(world_.nodes[i]->node_id()))) {
        if (alloc.migrate()) world_.violate("replaced for its address: " + world_.nodes[i]->ip());
        if (alloc.terminal() || (alloc.task_group() != "app" && alloc.task_group() != "renamed")) continue;
        if (alloc.decode_resources().shared().ports(0).host_ip() != devices_[i]->address)
          world_.violate("on a former address: " + world_.nodes[i]->ip());
      }
    }
  }

  // This holds for the broken devices too, by their tasks and by their allocations.
  void check_no_mix() {
    wait_until("no device has a mix of versions", [&] {
      if (world_.leader() == nullptr) return false;
      const state::Snapshot snapshot = world_.leader()->replica().snapshot();
      for (size_t i = 0; i < devices_.size(); ++i) {
        std::set<uint64_t> versions;
        for (const state::AllocView& alloc : snapshot.allocs_by_node(*NodeId::parse(world_.nodes[i]->node_id()))) {
          if (!alloc.client_terminal()) versions.insert(alloc.job().version());
        }

        const std::multiset<std::string> working = devices_[i]->releases();
        if (versions.size() > 1 || (!working.empty() && *working.begin() != *working.rbegin())) return false;
      }
      return true;
    });
  }

  SeedReport finish() {
    if (!world_.ground.violation().empty()) world_.violate(world_.ground.violation());
    SeedReport report{.violation = world_.violation,
                      .story = world_.story(),
                      .trace = world_.trace,
                      .faults = world_.faults,
                      .tasks = world_.ground.begun(),
                      .seconds = static_cast<uint64_t>(world_.loop.now().ns / 1'000'000'000)};
    faults_.over = true;
    scope_.request_stop();
    bool ended = false;
    io::start_root(world_.loop, scope_.join(), [&ended] { ended = true; });
    world_.loop.run_until([&] { return ended; }, 10min);
    STEPPE_ASSERT(ended);
    return report;
  }

  World world_;
  const Shape shape_;
  Faults faults_{world_};
  io::Scope scope_{world_.loop};
  std::vector<std::unique_ptr<SimDevice>> devices_;  // in the order of the world's nodes
  const SimDevice* held_ = nullptr;
  bool has_outage_ = false;
};

}  // namespace

SeedReport run_fleet_seed(World::Options options, size_t devices) {
  options.founders = options.seed % 4 == 0 ? 3 : 1;
  link_fleet_mutant(options.mutant);
  const Shape shape = options.seed % 3 == 1 ? Shape::kOneGroup : Shape::kProject;
  SeedReport report =
      FleetRun(options, shape, shape == Shape::kProject ? std::max<size_t>(devices / 3, 10) : devices).run();
  link_fleet_mutant(Mutant::kNone);
  return report;
}

}  // namespace steppe::cluster
