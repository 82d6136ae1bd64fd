#include "drivers/exec/exec_driver.h"

#include <fcntl.h>
#include <linux/sched.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <mutex>
#include <optional>
#include <utility>

#include "drivers/isolate/account.h"
#include "drivers/isolate/command_file.h"
#include "drivers/isolate/system_filter.h"
#include "drivers/isolate/task_root.h"
#include "drivers/isolate/volume_mounts.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/program_view.h"

namespace steppe::exec {
namespace {

using drivers::ConfigMap;
using drivers::TaskConfig;
using isolate::Op;

struct Config {
  std::string command, work_dir, pid_mode, ipc_mode;
  std::string task_root;  // the name of one of the node's; "": the one that tasks have by default
  std::vector<std::string> args, cap_add, cap_drop;
  std::optional<bool> writable_root;
};

// Of a root that jobs may name. No such name leads anywhere else.
bool good_root_name(std::string_view name) {
  const auto plain = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '_' || c == '-'; };
  return !name.empty() && name.size() <= 64 && name.front() != '.' && std::ranges::all_of(name, plain);
}

// From among the host's processes a task can signal PID 1 and the agent, and read what other tasks of its user hold.
Result<std::string> read_mode(drivers::ConfigReader& read, std::string_view key, const std::string& usual, const Options& options) {
  std::string mode = read.choice(key, {"private", "host"}, usual);
  if (mode == "host" && usual != "host" && !options.allow_host_modes) {
    return Error(Code::kDenied, std::format("driver exec: config key \"{}\": \"host\" is not allowed on this node "
                                            "(plugin \"exec\" {{ config {{ allow_host_modes = true }} }} allows it)", key));
  }
  return mode;
}

Result<Config> parse_config(const ConfigMap& map, const Options& options) {
  drivers::ConfigReader read(map, "exec");
  Config out;
  out.command = read.required_text("command");
  out.args = read.text_list("args");
  out.work_dir = read.text("work_dir");
  STEPPE_TRY(out.pid_mode, read_mode(read, "pid_mode", options.default_pid_mode, options));
  STEPPE_TRY(out.ipc_mode, read_mode(read, "ipc_mode", options.default_ipc_mode, options));
  out.cap_add = read.text_list("cap_add");
  out.cap_drop = read.text_list("cap_drop");
  const bool writable = read.boolean("writable_root", false);
  if (map.contains("writable_root")) out.writable_root = writable;
  out.task_root = read.text("task_root");
  if (!out.task_root.empty() && !good_root_name(out.task_root)) read.reject("task_root", "must be the name of a root of the node, not a path");
  if (!out.work_dir.empty() && !out.work_dir.starts_with('/')) read.reject("work_dir", "must be an absolute path inside the task");
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<kernel::CapabilitySet> allowed_capabilities(const Options& options) {
  if (options.allow_caps.empty()) return isolate::default_capabilities();
  kernel::CapabilitySet out = 0;
  for (const std::string& name : options.allow_caps) {
    STEPPE_TRY(kernel::CapabilitySet bits, kernel::capability_from_name(name).wrap("allow_caps"));
    out |= bits;
  }
  return out;
}

// A root that tasks have in common, and where their users are looked up.
struct SharedRoot {
  isolate::TemplateRoot base;
  std::optional<kernel::Beneath> etc;

  static Result<SharedRoot> open(const isolate::RootSources& sources) {
    SharedRoot out;
    for (const auto& [source, destination] : sources.chroot_env) {
      if (destination != "/etc") continue;
      auto etc = kernel::Beneath::at(source, kernel::Beneath::Links::kFollow);
      if (etc.ok()) out.etc = std::move(*etc);
      else if (etc.error().code() != Code::kNotFound) return std::move(etc).error();
    }
    STEPPE_TRY(out.base, isolate::TemplateRoot::build(sources));
    if (!out.etc && out.base.image_etc().valid()) {
      STEPPE_TRY(kernel::Fd etc, out.base.image_etc().duplicate());
      out.etc.emplace(std::move(etc), "/etc", kernel::Beneath::Links::kFollow);
    }
    return out;
  }
};

class ExecDriver : public drivers::Driver {
 public:
  ExecDriver(std::shared_ptr<const executor::Host> host, Options options) : host_(std::move(host)), options_(std::move(options)) {
    auto allowed = allowed_capabilities(options_);
    if (allowed.ok()) allowed_ = *allowed;
    else unhealthy_ = allowed.error().message();
    if (::geteuid() != 0) unhealthy_ = "needs root";
    if (!unhealthy_.empty()) return;
    layers_ = program_layers();
    auto root = open_usual();
    if (root.ok()) usual_ = std::move(*root);
    else unhealthy_ = root.error().message();
    if (usual_) open_standby();
  }

  std::string_view name() const override { return options_.name; }

  drivers::Capabilities capabilities() const override {
    drivers::Capabilities out;
    out.isolation = drivers::Isolation::kChroot;
    out.mounts = out.devices = out.network_namespace = true;
    out.enforces_resources = host_->limits_missing().empty();
    return out;
  }

  drivers::Fingerprint fingerprint() override {
    drivers::Fingerprint out;
    if (!usual_) {
      out.description = unhealthy_;
      return out;
    }
    out.health = drivers::Health::kHealthy;
    out.description = host_->limits_missing().empty() ? "Healthy" : std::format("Healthy, but {}", host_->limits_missing());
    out.attributes["driver.exec"] = "1";
    out.attributes["driver.exec.limits"] = host_->limits_missing().empty() ? "1" : "0";
    const auto roots = named_roots();
    if (!roots.ok()) out.description += std::format("; jobs can name no task root: {}", roots.error().message());
    else for (const std::string& name : *roots) out.attributes["driver.exec.task_root." + name] = "1";
    return out;
  }

  Result<> validate(const ConfigMap& config) const override {
    STEPPE_TRY(Config parsed, parse_config(config, options_));
    auto caps = isolate::task_capabilities(allowed_, parsed.cap_add, parsed.cap_drop);
    return caps.ok() ? Result<>() : Result<>(std::move(caps).error().wrap("driver exec"));
  }

  Result<> prepare() override { return standby_ ? standby_->refill() : Result<>(); }

  Result<std::unique_ptr<drivers::Task>> start(TaskConfig config) override {
    if (!usual_) return {Code::kUnsupported, std::format("driver exec: {}", unhealthy_)};
    STEPPE_TRY(Config parsed, parse_config(config.config, options_));
    std::optional<SharedRoot> named;  // needed until the task runs, which then has its own view
    if (!parsed.task_root.empty()) {
      STEPPE_TRY(named, open_named(parsed.task_root).wrap(std::format("driver exec: task_root \"{}\"", parsed.task_root)));
    } else if (program_layers() != layers_) {  // an extension has come since the agent started
      STEPPE_TRY(named, open_usual());
    }
    const SharedRoot& root = named ? *named : *usual_;
    executor::Launch launch;
    launch.driver = options_.name;
    launch.config = &config;
    launch.limits = options_.mutations.no_cgroup_limits ? executor::Limits::kNone : executor::Limits::kAll;
    launch.oom_group = !options_.mutations.no_oom_group;
    STEPPE_TRY(isolate::Identity identity, identify(config, parsed, root));
    STEPPE_TRY_VOID(isolate::check_propagation(config.mounts, isolate::Privileged::kNo));
    STEPPE_TRY_VOID(isolate::adopt_volumes(config.mounts, identity.account));
    STEPPE_TRY(std::vector<sock_filter> filter, filter_for(identity.bounding));
    if (!options_.mutations.no_seccomp) identity.filter = filter;
    const std::vector<std::string> env = environment(config, parsed, identity.account);
    STEPPE_TRY(uint64_t namespaces, compose(launch, config, parsed, root.base, identity, env));
    remember(launch, identity, namespaces, env);
    return executor::start(host_, std::move(launch));
  }

  Result<std::unique_ptr<drivers::Task>> recover(const drivers::TaskHandle& handle) override { return executor::recover(host_, name(), handle); }
  Result<std::unique_ptr<drivers::Task>> recover_attempt(std::string_view id) override { return executor::recover_attempt(host_, name(), id); }
  Result<std::vector<std::string>> attempts() override { return executor::attempts(*host_); }

 private:
  std::vector<std::string> program_layers() const { return options_.task_root.empty() ? std::vector<std::string>() : kernel::program_layers(options_.task_roots); }

  Result<SharedRoot> open_usual() const {
    const bool usual = options_.chroot_env.empty() && options_.task_root.empty();
    return SharedRoot::open({usual ? isolate::default_chroot_env() : options_.chroot_env, options_.task_root, options_.task_root_directory, options_.task_roots});
  }

  // What jobs may name: the directories of task_roots that have programs. An extension may hold firmware alone.
  Result<std::vector<std::string>> named_roots() const {
    constexpr size_t kMax = 1000;
    std::vector<std::string> out;
    if (options_.task_roots.empty()) return out;
    auto place = kernel::Beneath::at(options_.task_roots);
    if (!place.ok() && place.error().code() == Code::kNotFound) return out;  // a machine without extensions
    if (!place.ok()) return std::move(place).error();
    STEPPE_TRY(std::vector<kernel::DirectoryEntry> entries, place->list("", kMax));
    for (kernel::DirectoryEntry& entry : entries) {
      if (entry.type != kernel::FileType::kDirectory || !good_root_name(entry.name)) continue;
      if (place->stat(entry.name + "/usr/bin").ok() || place->stat(entry.name + "/bin").ok()) out.push_back(std::move(entry.name));
    }
    return out;
  }

  Result<SharedRoot> open_named(const std::string& name) const {
    STEPPE_TRY(std::vector<std::string> known, named_roots());
    if (!std::ranges::contains(known, name)) {
      return {Code::kInvalid, std::format("this node has no such root; it has: {}", known.empty() ? "none" : join(known, ", "))};
    }
    // Without a task_root chroot_env tells what of the host the usual one consists of.
    return SharedRoot::open({options_.task_root.empty() ? std::map<std::string, std::string>() : options_.chroot_env, options_.task_roots + "/" + name, ""});
  }

  // For tasks as most are: the driver's default modes and capabilities.
  void open_standby() {
    if (host_->cgroup_parent() == nullptr || options_.mutations.no_namespaces || options_.mutations.no_pivot) return;
    executor::Preparation usual;
    usual.mount_namespace = usual_->base.namespace_fd();
    usual.namespaces = CLONE_NEWNS | CLONE_NEWUTS | (options_.default_pid_mode == "private" ? CLONE_NEWPID : 0) |
                       (options_.default_ipc_mode == "private" ? CLONE_NEWIPC : 0);
    usual.bounding = isolate::default_capabilities() & allowed_;
    usual.stage = true;
    standby_.emplace(host_->program(), host_->dev_null(), usual);
  }

  Result<isolate::Identity> identify(const TaskConfig& config, const Config& parsed, const SharedRoot& root) {
    isolate::Identity out;
    std::string_view user = config.user.empty() ? std::string_view("nobody") : config.user;
    // By what the node's owner has put into the tasks' /etc. A job that brings its own could call root by any name.
    STEPPE_TRY(out.account, root.etc ? accounts_.resolve(*root.etc, user) : isolate::resolve_account(user));
    STEPPE_TRY(bool uid_denied, isolate::id_is_listed(options_.denied_host_uids, out.account.uid));
    STEPPE_TRY(bool gid_denied, isolate::id_is_listed(options_.denied_host_gids, out.account.gid));
    if (uid_denied || gid_denied) return {Code::kDenied, std::format("running as user \"{}\" is denied on this node", config.user)};
    STEPPE_TRY(out.bounding, isolate::task_capabilities(allowed_, parsed.cap_add, parsed.cap_drop));
    out.ambient = out.account.uid == 0 ? 0 : out.bounding;
    out.rlimits = config.rlimits;
    out.work_dir = parsed.work_dir;
    return out;
  }

  // One program for each set of capabilities that occurs, built once.
  Result<std::vector<sock_filter>> filter_for(kernel::CapabilitySet bounding) {
    std::lock_guard lock(filters_mutex_);
    auto it = filters_.find(bounding);
    if (it != filters_.end()) return it->second;
    STEPPE_TRY(std::vector<sock_filter> filter, isolate::build_system_filter(bounding));
    if (filters_.size() >= 64) filters_.clear();
    return filters_.emplace(bounding, std::move(filter)).first->second;
  }

  // Root writes where it likes in Nomad's copies of the host's directories, and installs what it needs.
  static isolate::RootRequest::Writable writable_root(const Config& parsed, const isolate::Account& account) {
    using Writable = isolate::RootRequest::Writable;
    if (parsed.writable_root) return *parsed.writable_root ? Writable::kRequired : Writable::kNo;
    return account.uid == 0 ? Writable::kWherePossible : Writable::kNo;
  }

  // The host's PATH leads to the host's programs; an image has them where it likes.
  std::vector<std::string> environment(const TaskConfig& config, const Config& parsed, const isolate::Account& account) const {
    std::vector<std::string> host = config.host_env;
    const bool own_programs = !options_.task_root.empty() || !parsed.task_root.empty();
    if (own_programs) std::erase_if(host, [](const std::string& entry) { return entry.starts_with("PATH="); });
    return isolate::whole_environment(config.env, &account, host);
  }

  // Returns the namespaces that the task has of its own.
  Result<uint64_t> compose(executor::Launch& launch, const TaskConfig& config, const Config& parsed, const isolate::TemplateRoot& base, isolate::Identity& identity,
                           const std::vector<std::string>& env) {
    isolate::PlanBuilder& plan = launch.plan;
    const isolate::Mutations& mutations = options_.mutations;
    bool cgroup = host_->cgroup_parent() != nullptr;
    bool private_pid = parsed.pid_mode == "private" && !mutations.no_namespaces;
    bool private_ipc = parsed.ipc_mode == "private" && !mutations.no_namespaces;
    plan.head.clone_flags = CLONE_NEWNS | (mutations.no_namespaces ? 0 : CLONE_NEWUTS) | (private_pid ? CLONE_NEWPID : 0) |
                            (private_ipc ? CLONE_NEWIPC : 0);
    uint64_t namespaces = plan.head.clone_flags;
    plan.head.kill_mode = cgroup ? isolate::KillMode::kCgroup : private_pid ? isolate::KillMode::kPidNamespace : isolate::KillMode::kDescendants;
    plan.step(Op::kParentDeathSignal, "tie the task to its executor").a = SIGKILL;
    plan.step(Op::kSetsid, "make a session");
    if (config.network_namespace) {
      plan.inherit(config.network_namespace->get());
      isolate::Step& enter = plan.step(Op::kSetNamespace, "enter the network namespace");
      enter.fd = config.network_namespace->get();
      enter.a = CLONE_NEWNET;
    }
    if (cgroup && !mutations.no_namespaces) plan.step(Op::kUnshare, "make a cgroup namespace").a = CLONE_NEWCGROUP;
    if (!mutations.no_pivot) {
      launch.preparation = prepare(plan.head, identity.bounding, base);
      identity.inherits_bounding = true;
      if (standby_) launch.standby = &*standby_;
      isolate::RootRequest request{&config, &base, cgroup && host_->limits_missing().empty(), private_pid, private_ipc,
                                   launch.preparation->stage, writable_root(parsed, identity.account), mutations,
                                   !options_.allow_protected_files.value_or(true)};
      STEPPE_TRY(std::string read_only, isolate::add_root(plan, request, launch.keep));
      if (!read_only.empty()) launch.warnings.push_back(std::move(read_only));
    }
    if (host_->spared_from_oom()) {
      uint32_t path = plan.text("/proc/self/oom_score_adj"), zero = plan.text("0");
      isolate::Step& write = plan.step(Op::kWriteFile, "reset oom_score_adj");
      write.text = path;
      write.text2 = zero;
    }
    isolate::add_identity(plan, identity);
    plan.step(Op::kExec, std::format("execute {}", parsed.command));
    std::vector<std::string> candidates = isolate::command_candidates(parsed.command, config.env);
    if (!parsed.command.starts_with('/')) {
      candidates.insert(candidates.begin(), {std::format("/local/{}", parsed.command), std::format("/{}", parsed.command)});
    } else if (options_.name == "exec") {  // a job must not replace the program of a driver that builds on this one
      candidates.insert(candidates.begin(), "/local" + parsed.command);
    }
    STEPPE_TRY_VOID(isolate::make_executable(config, candidates, isolate::PathsOf::kTask));
    STEPPE_TRY(plan.missing_interpreter, isolate::check_scripts(config, candidates, parsed.args, isolate::PathsOf::kTask, launch.warnings));
    std::vector<std::string> argv = parsed.args;
    argv.insert(argv.begin(), parsed.command);
    plan.command(candidates, argv, env);
    return namespaces;
  }

  // The task's namespaces are its executor's too: made before the task is known, and taken down (the mounts after a
  // grace period of RCU) when the executor goes, after the exit was told, not between the task's end and its executor
  // hearing of it. An executor that finds descendants by path, in /proc, must not see the task's.
  executor::Preparation prepare(isolate::PlanHead& head, kernel::CapabilitySet bounding, const isolate::TemplateRoot& base) const {
    executor::Preparation out;
    out.mount_namespace = base.namespace_fd();
    out.bounding = bounding;
    if (head.kill_mode != isolate::KillMode::kDescendants) {
      out.namespaces = std::exchange(head.clone_flags, 0);
      out.stage = true;
    }
    return out;
  }

  void remember(executor::Launch& launch, const isolate::Identity& identity, uint64_t namespaces, const std::vector<std::string>& env) const {
    executor::Profile& profile = launch.profile;
    profile.isolated = true;
    profile.change_identity = true;
    profile.namespaces = namespaces;
    if (host_->cgroup_parent() != nullptr && !options_.mutations.no_namespaces) profile.namespaces |= CLONE_NEWCGROUP;
    if (launch.config->network_namespace) profile.namespaces |= CLONE_NEWNET;
    profile.uid = identity.account.uid;
    profile.gid = identity.account.gid;
    profile.groups = identity.account.groups;
    profile.bounding = identity.bounding;
    profile.ambient = identity.ambient;
    profile.filter = !identity.filter.empty();
    profile.no_new_privileges = identity.no_new_privileges;
    profile.work_dir = identity.work_dir.empty() ? "/" : identity.work_dir;
    profile.set_env(env, *launch.config);
  }

  std::shared_ptr<const executor::Host> host_;
  Options options_;
  kernel::CapabilitySet allowed_ = 0;
  std::optional<SharedRoot> usual_;
  std::vector<std::string> layers_;  // of that
  std::optional<executor::StandbySlot> standby_;
  isolate::AccountCache accounts_;
  std::string unhealthy_;
  std::mutex filters_mutex_;
  std::map<kernel::CapabilitySet, std::vector<sock_filter>> filters_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(std::shared_ptr<const executor::Host> host, Options options) {
  return std::make_unique<ExecDriver>(std::move(host), std::move(options));
}

}  // namespace steppe::exec
