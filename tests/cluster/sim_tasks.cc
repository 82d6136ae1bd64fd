#include "tests/cluster/sim_tasks.h"

#include <csignal>
#include <format>
#include <optional>

#include "drivers/api/container_config.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "tests/cluster/ledger.h"
#include "tests/cluster/sim_device.h"

namespace steppe::cluster {
namespace {

drivers::ExitResult by_signal(int signal) { return {.code = 128 + signal, .signal = signal}; }
Error program_is_gone() { return {Code::kIo, "this program has ended"}; }

}  // namespace

struct SimTasks::Process {
  drivers::TaskHandle handle;
  std::string alloc;
  int fd = -1;  // of the MachineLoop
  std::optional<drivers::ExitResult> exit;
  std::string data;  // the directory of its records
  MonoTime paused_until = {};
  std::optional<MonoTime> lease_end = {};
};

class SimTasks::Handle final : public drivers::Task {
 public:
  Handle(SimTasks& tasks, std::shared_ptr<Process> process)
      : tasks_(tasks), life_(tasks.life_), process_(std::move(process)) {}

  const drivers::TaskHandle& handle() const override { return process_->handle; }
  const std::vector<std::string>& warnings() const override { return warnings_; }
  int wait_fd() const override { return process_->fd; }
  Result<drivers::ExitResult> reap() override {
    if (!process_->exit) return Error(Code::kUnavailable, "it runs");
    return *process_->exit;
  }
  Result<> stop(int signal, Duration) override {
    if (life_ != tasks_.life_) return program_is_gone();
    if (SimDevice* device = tasks_.machine_.device) device->task_is_stopped(process_->handle.id);
    tasks_.exit_after(process_, std::chrono::milliseconds(5 + tasks_.rng_.below(500)), by_signal(signal));
    return {};
  }
  Result<> kill() override {
    if (life_ != tasks_.life_) return program_is_gone();
    if (SimDevice* device = tasks_.machine_.device) device->task_is_stopped(process_->handle.id);
    tasks_.exit_now(*process_, by_signal(SIGKILL));
    return {};
  }
  Result<> signal(int) override { return {}; }
  Result<> pause(MonoTime until) override {
    if (life_ != tasks_.life_) return program_is_gone();
    if (process_->exit) return {Code::kNotFound, "it has ended"};
    process_->paused_until = until;
    return {};
  }
  Result<> resume() override {
    if (life_ != tasks_.life_) return program_is_gone();
    if (std::exchange(process_->paused_until, {}) > tasks_.machine_.loop().now()) return {};
    return {Code::kTimeout, "the pause had ended already"};
  }
  Result<> extend_lease(MonoTime end) override {
    if (life_ != tasks_.life_) return program_is_gone();
    if (!process_->lease_end) return Task::extend_lease(end);
    process_->lease_end = std::max(*process_->lease_end, end);
    return {};
  }
  Result<drivers::TaskStats> stats() override { return drivers::TaskStats{}; }
  Result<std::unique_ptr<drivers::ExecSession>> exec(drivers::ExecRequest) override {
    return Error(Code::kUnsupported, "nothing runs inside a simulated task");
  }
  Result<> destroy() override {
    STEPPE_TRY_VOID(kill());
    tasks_.processes_.erase(process_->handle.id);
    return {};
  }

 private:
  SimTasks& tasks_;
  const uint64_t life_;
  const std::shared_ptr<Process> process_;
  const std::vector<std::string> warnings_;
};

class SimTasks::Driver final : public drivers::Driver {
 public:
  using Held = Result<std::unique_ptr<drivers::Task>>;
  Driver(SimTasks& tasks, std::string name) : name_(std::move(name)), tasks_(tasks), life_(tasks.life_) {}

  std::string_view name() const override { return name_; }
  drivers::Capabilities capabilities() const override {
    return {.isolation = name_ == "docker" ? drivers::Isolation::kImage : drivers::Isolation::kNone, .mounts = true};
  }
  Result<std::shared_ptr<const drivers::ContainerConfig>> parse_container(
      const drivers::ConfigMap& config) const override {
    STEPPE_TRY(drivers::ContainerConfig parsed, drivers::ContainerConfig::parse(config, name_));
    return std::make_shared<const drivers::ContainerConfig>(std::move(parsed));
  }
  drivers::Fingerprint fingerprint() override { return {drivers::Health::kHealthy, "Healthy", {}}; }
  Result<> validate(const drivers::ConfigMap&) const override { return {}; }
  Held start(drivers::TaskConfig config) override {
    if (life_ != tasks_.life_) return program_is_gone();
    return std::make_unique<Handle>(tasks_, tasks_.begin(name_, config));
  }
  Held recover(const drivers::TaskHandle& handle) override { return recover_attempt(handle.id); }
  Held recover_attempt(std::string_view id) override {
    const auto found = tasks_.processes_.find(id);
    if (life_ != tasks_.life_ || found == tasks_.processes_.end()) return Error(Code::kNotFound, "no such task");
    return std::make_unique<Handle>(tasks_, found->second);
  }
  Result<std::vector<std::string>> attempts() override {
    std::vector<std::string> out;
    out.reserve(tasks_.processes_.size());
    for (const auto& [id, process] : tasks_.processes_) out.push_back(id);
    return out;
  }

 private:
  const std::string name_;
  SimTasks& tasks_;
  const uint64_t life_;
};

std::unique_ptr<drivers::Driver> SimTasks::driver(std::string name) {
  return std::make_unique<Driver>(*this, std::move(name));
}

std::filesystem::path SimTasks::data_directory(const drivers::TaskConfig& config) const {
  if (!config.mounts.empty()) return std::format("/proc/self/fd/{}", config.mounts[0].source.get());
  if (!config.container) return config.alloc_dir_path + "/data";

  const std::string& source = config.container->config->mounts.at(0).source;
  const std::string path =
      (source.starts_with('/') ? storage.host_paths : storage.named_volumes + "/default/") + source;
  std::filesystem::create_directories(path);
  return path;
}

void SimTasks::end_writing(const Process& process) {
  storage.ledger->twins.end(process.handle.id);
  auto end = [ledger = storage.ledger, task = process.handle.id] { ledger->end(task); };
  if (machine_.mutant() != Mutant::kEndedTaskStillWrites) end();
  else machine_.loop().start_timer(machine_.loop().now() + std::chrono::seconds(1), std::move(end));

  if (machine_.mutant() == Mutant::kVolumeIsDeletedWithItsTask && process.data.starts_with(storage.named_volumes))
    std::filesystem::remove_all(process.data);
}

void SimTasks::write_twins(const std::shared_ptr<Process>& process) {
  if (process->exit) return;
  if (machine_.loop().now() >= process->paused_until) storage.ledger->twins.write(process->handle.id);

  // This is what a hard link in place of a clone would do.
  std::error_code ignored;
  const std::filesystem::path named = storage.named_volumes;
  if (machine_.mutant() == Mutant::kTaskWritesToItsMoment) {
    for (const auto& instance : std::filesystem::directory_iterator(named.parent_path() / "dynamic/.copies", ignored))
      std::filesystem::copy_file(named / "default/left/pages", instance.path() / "moment/named-volume-left/pages",
                                 std::filesystem::copy_options::overwrite_existing, ignored);
  }

  // Bursts of writes fall between the steps of a copy. A shared file shows only during one.
  const bool in_burst = machine_.mutant() == Mutant::kTaskWritesToItsMoment || rng_.chance(3, 4);
  const auto wait = std::chrono::microseconds(1 + rng_.below(in_burst ? 5'000 : 500'000));
  machine_.loop().start_timer(machine_.loop().now() + wait, [this, weak = std::weak_ptr(process)] {
    if (const std::shared_ptr<Process> still = weak.lock()) write_twins(still);
  });
}

void SimTasks::keep_lease(const std::shared_ptr<Process>& process) {
  if (process->exit || !process->lease_end || machine_.mutant() == Mutant::kLeaseIsNotEnforced) return;
  if (machine_.loop().now() >= *process->lease_end) return exit_now(*process, by_signal(SIGKILL));

  machine_.loop().start_timer(*process->lease_end, [this, weak = std::weak_ptr(process)] {
    if (const std::shared_ptr<Process> still = weak.lock()) keep_lease(still);
  });
}

std::shared_ptr<SimTasks::Process> SimTasks::begin(const std::string& driver, const drivers::TaskConfig& config) {
  const bool is_sidecar = driver == "connect";
  const std::string key = config.alloc_id + (is_sidecar ? "/sidecar" : "");
  Ground::Process seen{.node = machine_.ip(), .job = config.job_id};
  for (const std::string& entry : config.env) {
    if (!is_sidecar && entry.starts_with("NOMAD_HOST_PORT_"))
      seen.ports.push_back(static_cast<int64_t>(*parse_uint(entry.substr(entry.find('=') + 1))));
  }
  STEPPE_ASSERT(config.group != "group" || seen.ports.size() == 1);  // simulated_job()
  ground_.begins(key, std::move(seen));
  auto process =
      std::make_shared<Process>(Process{.handle = {.driver = driver, .id = config.id, .run_dir = "/run/" + config.id},
                                        .alloc = key,
                                        .fd = machine_.loop().new_descriptor()});
  processes_[config.id] = process;
  const bool is_twin = storage.ledger != nullptr && config.job_id.starts_with(TwinVolumes::kJob);
  if (is_twin && config.group == TwinVolumes::kSibling) {
    storage.ledger->twins.begin_sibling(config.id, machine_.ip(), storage.named_volumes + "/default");
  } else if (is_twin) {
    storage.ledger->twins.begin(config.id, machine_.ip(), storage.named_volumes + "/default");
    write_twins(process);
  }
  process->lease_end = config.lease_end;
  keep_lease(process);

  for (const std::string& entry : config.env) {
    if (storage.ledger == nullptr || is_twin || !entry.starts_with("NOMAD_ALLOC_NAME=")) continue;
    process->data = data_directory(config);

    // All runs of a periodic job are one instance.
    std::string instance = entry.substr(entry.find('=') + 1);
    if (const size_t run = instance.find('/'); run != std::string::npos) instance.erase(run, instance.rfind('.') - run);
    storage.ledger->begin(config.id, instance, machine_.ip(), process->data);
  }

  if (machine_.device != nullptr) {
    const auto crash = [this, weak = std::weak_ptr(process)] {
      if (const std::shared_ptr<Process> still = weak.lock())
        exit_after(still, std::chrono::milliseconds(rng_.below(3000)), {.code = 1});
    };
    if (const auto exit = machine_.device->task_begins(config, crash))
      exit_after(process, exit->after, {.code = exit->code});
    return process;
  }

  const bool fails = machine_.tasks_fail && rng_.chance(1, 6);
  if (fails || config.job_id == "batch")
    exit_after(process, std::chrono::milliseconds(100 + rng_.below(8000)), {.code = fails ? 1 : 0});
  return process;
}

void SimTasks::exit_after(const std::shared_ptr<Process>& process, Duration time, drivers::ExitResult how) {
  machine_.loop().start_timer(machine_.loop().now() + time,
                              [this, weak = std::weak_ptr(process), how = std::move(how)] {
                                if (const std::shared_ptr<Process> still = weak.lock()) exit_now(*still, how);
                              });
}

void SimTasks::exit_now(Process& process, drivers::ExitResult how) {
  if (process.exit) return;
  how.at = machine_.loop().wall();
  process.exit = std::move(how);
  ground_.ends(process.alloc);
  if (machine_.device != nullptr) machine_.device->task_ends(process.handle.id);
  if (storage.ledger != nullptr) end_writing(process);
  machine_.loop().make_ready(process.fd);
}

void SimTasks::end(End how) {
  ++life_;
  if (how != End::kPowerCut) return;
  for (const auto& [id, process] : std::exchange(processes_, {})) {
    if (storage.ledger != nullptr) storage.ledger->twins.lose_power(id);
    exit_now(*process, by_signal(SIGKILL));
  }
}

}  // namespace steppe::cluster
