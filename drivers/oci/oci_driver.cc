#include "drivers/oci/oci_driver.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <format>
#include <map>
#include <mutex>

#include "drivers/api/failed_layers.h"
#include "drivers/isolate/ping_filter.h"
#include "drivers/isolate/system_filter.h"
#include "drivers/oci/container_plan.h"
#include "drivers/oci/tool_image.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

using drivers::Task;
using kernel::Beneath;

constexpr const char* kStopSignalFile = "stop-signal";
constexpr const char* kDockerVersion = "26.1.5";  // whose behaviour containers get, for constraints that ask

// "SIGQUIT", "QUIT", "3", "SIGRTMIN+3". SIGTERM for none, as for what is no signal.
int stop_signal_number(std::string_view name) {
  if (const auto number = parse_uint(name); number.ok() && *number >= 1 && *number <= 64)
    return static_cast<int>(*number);
  if (lower(name).starts_with("sig")) name.remove_prefix(3);
  if (lower(name).starts_with("rtmin+"))
    return 34 + static_cast<int>(std::min<uint64_t>(parse_uint(name.substr(6)).value_or(0), 30));
  for (int number = 1; number < 32; ++number) {
    const char* known = ::sigabbrev_np(number);
    if (known != nullptr && equals_ignoring_case(name, known)) return number;
  }
  return SIGTERM;
}

// An agent in a container or under a service manager may lack some, and cannot hand those on.
kernel::CapabilitySet own_capabilities() {
  static const kernel::CapabilitySet own = [] {
    kernel::CapabilitySet set = 0;
    for (int number = 0; number < 64; ++number) {
      if (::prctl(PR_CAPBSET_READ, number) == 1) set |= kernel::capability_bit(number);
    }
    return set;
  }();
  return own;
}

Result<> remove_root(const std::string& data_root, std::string_view id) {
  DevicePolicy::remove(id);
  auto roots = Beneath::at(data_root + "/roots");
  if (roots.ok()) return roots->remove_tree(id);
  return roots.error().code() == Code::kNotFound ? Result<>() : roots.error();
}

// An executor's task with the image's stop signal and a writable layer to remove.
class ContainerTask final : public Task {
 public:
  ContainerTask(std::unique_ptr<Task> inner, std::string data_root)
      : inner_(std::move(inner)), data_root_(std::move(data_root)) {}

  const drivers::TaskHandle& handle() const override { return inner_->handle(); }
  const std::vector<std::string>& warnings() const override { return inner_->warnings(); }
  std::string host_notice() const override { return inner_->host_notice(); }
  int wait_fd() const override { return inner_->wait_fd(); }
  Result<drivers::ExitResult> reap() override { return inner_->reap(); }
  Result<> stop(int signal, Duration grace) override {
    stopped_ = true;
    if (signal != drivers::kImageStopSignal) return inner_->stop(signal, grace);
    const auto root = Beneath::at(std::format("{}/roots/{}", data_root_, handle().id));
    return inner_->stop(stop_signal_number(root.ok() ? root->read(kStopSignalFile, Bytes{64}).value_or("") : ""),
                        grace);
  }
  Result<> kill() override { return inner_->kill(); }
  Result<> signal(int number) override { return inner_->signal(number); }
  Result<> pause(MonoTime until) override { return inner_->pause(until); }
  Result<> resume() override { return inner_->resume(); }
  Result<> extend_lease(MonoTime end) override { return inner_->extend_lease(end); }
  Result<> write_logs(MonoTime until) override { return inner_->write_logs(until); }
  Result<drivers::TaskStats> stats() override { return inner_->stats(); }
  Result<std::unique_ptr<drivers::ExecSession>> exec(drivers::ExecRequest request) override {
    if (request.tool_layers) {
      STEPPE_TRY(request.tool_root, mount_tool_image(*request.tool_layers, data_root_ + "/roots/" + handle().id));
    }
    return inner_->exec(std::move(request));
  }
  Result<kernel::Fd> held_socket() override { return inner_->held_socket(); }
  Result<> destroy() override {
    const Result<drivers::ExitResult> exit = inner_->reap();
    STEPPE_TRY_VOID(inner_->destroy());

    // A layer that cannot be kept is removed with the rest.
    if (exit.ok() && !exit->success() && !stopped_) (void)drivers::keep_failed_layer(data_root_, handle().id);
    return remove_root(data_root_, handle().id);
  }

 private:
  std::unique_ptr<Task> inner_;
  std::string data_root_;
  std::atomic<bool> stopped_ = false;
};

// As a job's constraint names them: "chown,kill", and "all" too if none is missing.
std::string capability_list(kernel::CapabilitySet allowed) {
  std::vector<std::string> names;
  for (const std::string& name : kernel::capability_names(allowed)) names.push_back(lower(name.substr(4)));
  if ((kernel::capability_from_name("all").value_or(0) & ~allowed) == 0) names.emplace_back("all");
  return join(names, ",");
}

void apply_limits(const drivers::ContainerConfig& config, const drivers::ContainerOptions& options,
                  drivers::TaskConfig& task) {
  drivers::Resources& resources = task.resources;
  resources.pids_max = std::max<int64_t>(0, config.pids_limit > 0 ? config.pids_limit : options.pids_limit);
  resources.memory_max = std::max(resources.memory_max, config.memory_hard_limit);
  if (!config.cpuset.empty()) resources.cores = config.cpuset;
  if (config.cpu_hard_limit && task.container->mhz_per_core > 0) {
    resources.cpu_quota_percent = std::max<int64_t>(1, resources.cpu_mhz * 100 / task.container->mhz_per_core);
    resources.cpu_period_us = config.cpu_period_us;
  }
  if (config.cpu_percent > 0)
    resources.cpu_quota_percent = std::min(config.cpu_percent, resources.cpu_quota_percent.value_or(INT64_MAX));
}

bool has_any_file(const drivers::Container& container, std::initializer_list<const char*> paths) {
  return std::ranges::any_of(container.layers, [&](const std::string& layer) {
    const Result<Beneath> top = Beneath::at(layer);
    return top.ok() &&
           std::ranges::any_of(paths, [&](const char* path) { return top->open(path, O_PATH | O_NOFOLLOW).ok(); });
  });
}

// The C library of 32-bit x86 uses socketcall(2), which isolate::allow_ping() refuses.
bool is_fit_for_ping(const drivers::Container& container) {
  return container.process.foreign_architecture.empty() && has_any_file(container, {"bin/ping", "usr/bin/ping"}) &&
         !has_any_file(container, {"lib/ld-linux.so.2", "usr/lib/ld-linux.so.2"});
}

Result<> check_selinux(const drivers::ContainerConfig& config) {
  if (config.selinux_label.empty() || kernel::read_host_file("/sys/fs/selinux/enforce").value_or("") != "1") return {};
  return {Code::kUnsupported,
          std::format("this node enforces SELinux, and cannot confine a container by the label \"{}\": "
                      "remove it to run without",
                      config.selinux_label)};
}

// Empty for an image that is labelled for this node.
std::string architecture_warning(const drivers::ImageProcess& image) {
#if defined(__aarch64__)
  constexpr std::string_view kOwn = "arm64";
#else
  constexpr std::string_view kOwn = "amd64";
#endif
  if (image.foreign_architecture.empty()) return "";
  return std::format("the image is labelled linux/{}, and this node is linux/{}", image.foreign_architecture, kOwn);
}

class OciDriver final : public drivers::Driver {
 public:
  OciDriver(std::string name, std::shared_ptr<const executor::Host> host, drivers::ContainerOptions options)
      : name_(std::move(name)), host_(std::move(host)), options_(std::move(options)) {
    if (options_.allowed_capabilities == 0) options_.allowed_capabilities = isolate::default_capabilities();
  }

  std::string_view name() const override { return name_; }

  drivers::Capabilities capabilities() const override {
    return {.isolation = drivers::Isolation::kImage,
            .mounts = true,
            .devices = true,
            .network_namespace = true,
            .enforces_resources = host_->limits_missing().empty()};
  }

  drivers::Fingerprint fingerprint() override {
    if (::geteuid() != 0) return {.description = "needs root"};
    const std::string& missing = host_->limits_missing();
    drivers::Fingerprint out{drivers::Health::kHealthy, missing.empty() ? "Healthy" : "Healthy, but " + missing};
    const std::string prefix = "driver." + name_;
    out.attributes = {{prefix, "1"}, {prefix + ".os_type", "linux"}, {prefix + ".runtimes", "runc"}};
    if (name_ == "docker") out.attributes[prefix + ".version"] = kDockerVersion;
    if (options_.allow_privileged) out.attributes[prefix + ".privileged.enabled"] = "true";
    if (options_.allow_host_paths) out.attributes[prefix + ".volumes.enabled"] = "true";
    if (name_ == "docker") out.attributes[prefix + ".allow_caps"] = capability_list(options_.allowed_capabilities);
    return out;
  }

  Result<> validate(const drivers::ConfigMap& map) const override {
    STEPPE_TRY_VOID(parse_container(map));
    return {};
  }

  Result<std::shared_ptr<const drivers::ContainerConfig>> parse_container(
      const drivers::ConfigMap& map) const override {
    STEPPE_TRY(drivers::ContainerConfig config, drivers::ContainerConfig::parse(map, name_));
    STEPPE_TRY_VOID(options_.permits(config));
    STEPPE_TRY_VOID(bounding_set(config));
    return std::make_shared<const drivers::ContainerConfig>(std::move(config));
  }

  // A node that runs no container keeps no executor waiting for one.
  Result<> prepare() override {
    std::unique_lock lock(mutex_);
    executor::StandbySlot* standby = standby_ ? &*standby_ : nullptr;
    lock.unlock();
    return standby == nullptr ? Result<>() : standby->refill();
  }

  Result<std::unique_ptr<Task>> start(drivers::TaskConfig task) override {
    if (!task.container) return {Code::kInvalid, "the task has no image"};
    if (host_->run_dir().stat(task.id).ok()) return {Code::kExists, std::format("task {} was started before", task.id)};
    STEPPE_TRY_VOID(open_once());
    auto started = start_in_root(task);
    if (!started.ok()) (void)remove_root(options_.data_root, task.id);
    return wrap(std::move(started));
  }

  Result<std::unique_ptr<Task>> recover(const drivers::TaskHandle& handle) override {
    return recover_attempt(handle.id);
  }

  Result<std::unique_ptr<Task>> recover_attempt(std::string_view id) override {
    auto found = executor::recover_attempt(host_, name_, id);
    // The agent or the machine went down before the container's executor was there, or after it had gone.
    if (!found.ok() && found.error().code() == Code::kNotFound) STEPPE_TRY_VOID(remove_root(options_.data_root, id));
    return wrap(std::move(found));
  }

  Result<std::vector<std::string>> attempts() override {
    STEPPE_TRY(std::vector<std::string> out, executor::attempts(*host_));
    if (const auto roots = Beneath::at(options_.data_root + "/roots"); roots.ok()) {
      STEPPE_TRY(const auto entries, roots->list(""));
      for (const kernel::DirectoryEntry& entry : entries) out.push_back(entry.name);
    }
    std::ranges::sort(out);
    out.erase(std::ranges::unique(out).begin(), out.end());
    return out;
  }

 private:
  Result<std::unique_ptr<Task>> wrap(Result<std::unique_ptr<Task>> inner) const {
    if (!inner.ok()) return inner;
    return std::unique_ptr<Task>(std::make_unique<ContainerTask>(*std::move(inner), options_.data_root));
  }

  // Docker's default set has net_raw, which nodes do not allow by default. podman's has not.
  kernel::CapabilitySet usual_capabilities() const {
    return isolate::default_capabilities() | (name_ == "docker" ? kernel::capability_bit(CAP_NET_RAW) : 0);
  }

  Result<kernel::CapabilitySet> bounding_set(const drivers::ContainerConfig& config) const {
    if (config.privileged) return own_capabilities();
    STEPPE_TRY(const auto wanted, isolate::task_capabilities(options_.allowed_capabilities, config.cap_add,
                                                             config.cap_drop, usual_capabilities()));
    return wanted & own_capabilities();
  }

  // An owner who has changed allow_caps has decided about net_raw.
  bool gets_ping(const drivers::TaskConfig& task) const {
    const drivers::ContainerConfig& config = *task.container->config;
    if (!config.may_ping || !task.network_namespace || config.privileged || config.unconfined) return false;
    if (options_.allowed_capabilities != isolate::default_capabilities()) return false;

    const kernel::CapabilitySet raw = kernel::capability_bit(CAP_NET_RAW) & own_capabilities();
    return isolate::task_capabilities(raw, {}, config.cap_drop, raw).value_or(0) != 0 &&
           is_fit_for_ping(*task.container);
  }

  Result<> open_once() {
    const std::lock_guard lock(mutex_);
    if (base_) return {};
    std::error_code ignored;  // opening it says what is wrong
    std::filesystem::create_directories(options_.data_root, ignored);
    STEPPE_TRY(data_root_, Beneath::at(options_.data_root));
    // Containers leave set-id programs in both, which no user of the host may reach.
    for (const char* name : {"roots", "volumes"}) STEPPE_TRY_VOID(data_root_->make_directories(name, 0700));
    STEPPE_TRY(base_, isolate::TemplateRoot::build({}));
    devices_.emplace(*host_);
    standby_.emplace(host_->program(), host_->dev_null(),
                     usual_preparation(*base_, usual_capabilities() & options_.allowed_capabilities));
    return {};
  }

  Result<std::vector<sock_filter>> filter_for(kernel::CapabilitySet bounding) {
    const std::lock_guard lock(mutex_);
    if (const auto found = filters_.find(bounding); found != filters_.end()) return found->second;
    STEPPE_TRY(std::vector<sock_filter> filter, isolate::build_system_filter(bounding));
    if (filters_.size() >= 64) filters_.clear();
    return filters_[bounding] = std::move(filter);
  }

  Result<std::unique_ptr<Task>> start_in_root(drivers::TaskConfig& task) {
    if (!task.container->config) {
      STEPPE_TRY(task.container->config, parse_container(task.config));
    }
    const drivers::ContainerConfig& config = *task.container->config;
    STEPPE_TRY_VOID(check_selinux(config));
    apply_limits(config, options_, task);
    task.host_env.clear();
    STEPPE_TRY_VOID(data_root_->remove_tree("roots/" + task.id));
    STEPPE_TRY_VOID(data_root_->make_directories("roots/" + task.id, 0700));
    STEPPE_TRY(const Beneath scratch, data_root_->sub("roots/" + task.id));

    const drivers::ImageProcess& image = task.container->process;
    const bool systemd = runs_systemd(config, image);
    if (const std::string signal = systemd && image.stop_signal.empty() ? "SIGRTMIN+3" : image.stop_signal;
        !signal.empty()) {
      STEPPE_TRY_VOID(scratch.write(kStopSignalFile, as_bytes(signal), 0600));
    }

    Runtime runtime{*host_, *base_, *devices_};
    STEPPE_TRY(runtime.bounding, bounding_set(config));
    std::vector<sock_filter> filter;
    if (!config.privileged && !config.unconfined) {
      STEPPE_TRY(filter, filter_for(runtime.bounding));
    }
    const bool may_ping = gets_ping(task);
    if (may_ping) isolate::allow_ping(runtime.bounding, filter);
    runtime.filter = filter;
    // Docker lets the kernel end the process that takes too much, and the container goes on if that is not its first.
    executor::Launch launch{.driver = name_, .config = &task, .standby = &*standby_, .oom_group = false};
    launch.warnings = config.warnings;
    const std::string foreign = architecture_warning(image);
    if (!foreign.empty()) launch.warnings.push_back(foreign);

    const uint64_t nodev = config.privileged || devices_->available() ? 0 : MOUNT_ATTR_NODEV;
    const Start start{options_, task, config, *data_root_, scratch, launch.warnings, nodev, systemd};
    STEPPE_TRY_VOID(compose_container(start, runtime, launch));
    // An earlier release would give `alloc exec` the capability without its filter.
    launch.profile.may_ping = may_ping;
    if (may_ping) launch.profile.bounding &= ~kernel::capability_bit(CAP_NET_RAW);

    auto started = executor::start(host_, std::move(launch));
    if (started.ok() || foreign.empty()) return started;
    return std::move(started).wrap(foreign);
  }

  const std::string name_;
  const std::shared_ptr<const executor::Host> host_;
  drivers::ContainerOptions options_;
  std::mutex mutex_;  // for making the next four, once, and for the filters
  std::optional<Beneath> data_root_;
  std::optional<isolate::TemplateRoot> base_;
  std::optional<DevicePolicy> devices_;
  std::optional<executor::StandbySlot> standby_;
  std::map<kernel::CapabilitySet, std::vector<sock_filter>> filters_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(std::string name, std::shared_ptr<const executor::Host> host,
                                             drivers::ContainerOptions options) {
  return std::make_unique<OciDriver>(std::move(name), std::move(host), std::move(options));
}

}  // namespace steppe::oci
