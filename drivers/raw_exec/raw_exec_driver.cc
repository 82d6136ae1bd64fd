#include "drivers/raw_exec/raw_exec_driver.h"

#include <sched.h>
#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <optional>

#include "drivers/isolate/account.h"
#include "drivers/isolate/command_file.h"
#include "drivers/isolate/identity.h"
#include "init/base/text.h"
#include "init/sys/access/directory_users.h"

namespace steppe::raw_exec {
namespace {

using drivers::ConfigMap;
using drivers::TaskConfig;
using isolate::Op;

struct Config {
  std::string command, work_dir;
  std::vector<std::string> args, denied_envvars;
  int64_t oom_score_adj = 0;
  std::string cgroup_override;
};

Result<Config> parse_config(const ConfigMap& map) {
  drivers::ConfigReader read(map, "raw_exec");
  Config out;
  out.command = read.required_text("command");
  out.args = read.text_list("args");
  out.work_dir = read.text("work_dir");
  out.denied_envvars = read.text_list("denied_envvars");
  out.oom_score_adj = read.integer("oom_score_adj", 0, 0, 1000);
  out.cgroup_override = read.text("cgroup_v2_override");
  read.ignore("cgroup_v1_override");
  STEPPE_TRY_VOID(read.finish());
  return out;
}

bool env_denied(std::string_view entry, const std::vector<std::string>& patterns) {
  std::string_view name = entry.substr(0, entry.find('='));
  return std::ranges::any_of(patterns, [&](const std::string& pattern) { return glob_match(pattern, name); });
}

Result<> open_allocation_to(uint32_t uid, const TaskConfig& config) {
  const std::filesystem::path alloc = std::filesystem::path(config.task_dir_path).parent_path();
  if (config.alloc_id.empty() || alloc.filename() != config.alloc_id) return {};
  return kernel::admit_users(alloc.string(), {&uid, 1});
}

// Names a directory above the allocation that its owner has closed. The agent does not open it.
Error with_closed_directory(Error error, const TaskConfig& config) {
  namespace fs = std::filesystem;
  if (error.sys_errno() != EACCES || config.user.empty()) return error;

  std::error_code ignored;
  for (fs::path at = fs::path(config.task_dir_path).parent_path().parent_path(); at.has_relative_path(); at = at.parent_path()) {
    if ((fs::status(at, ignored).permissions() & fs::perms::others_exec) != fs::perms::none) continue;
    return {Code::kDenied, std::format("{0}: {1} is closed to other users (`chmod o+x {1}` lets them pass through)", error.message(), at.string())};
  }
  return error;
}

class RawExecDriver : public drivers::Driver {
 public:
  RawExecDriver(std::shared_ptr<const executor::Host> host, Options options, std::string name, std::optional<kernel::ProgramSources> programs)
      : host_(std::move(host)), options_(std::move(options)), name_(std::move(name)), programs_(std::move(programs)) {}

  std::string_view name() const override { return name_; }

  drivers::Capabilities capabilities() const override {
    drivers::Capabilities out;
    out.network_namespace = true;
    out.enforces_resources = host_ != nullptr && host_->limits_missing().empty();
    return out;
  }

  drivers::Fingerprint fingerprint() override {
    drivers::Fingerprint out;
    if (!options_.enabled) {
      out.description = "disabled: the plugin \"raw_exec\" block does not say enabled = true";
      return out;
    }
    out.health = drivers::Health::kHealthy;
    out.description = "Healthy";
    out.attributes["driver.raw_exec"] = "1";
    return out;
  }

  Result<> validate(const ConfigMap& config) const override {
    auto parsed = parse_config(config);
    return parsed.ok() ? Result<>() : Result<>(std::move(parsed).error());
  }

  Result<std::unique_ptr<drivers::Task>> start(TaskConfig config) override {
    if (!options_.enabled) return {Code::kDenied, "driver raw_exec is disabled on this node"};
    STEPPE_TRY(Config parsed, parse_config(config.config));
    executor::Launch launch;
    launch.driver = name_;
    launch.config = &config;
    launch.limits = executor::Limits::kMemoryAndCpu;
    launch.plan.head.kill_mode = host_->cgroup_parent() != nullptr ? isolate::KillMode::kCgroup : isolate::KillMode::kDescendants;
    STEPPE_TRY_VOID(compose(launch, config, parsed));
    if (!parsed.cgroup_override.empty()) launch.warnings.push_back("cgroup_v2_override is not supported: the task has a cgroup of its own");
    auto started = executor::start(host_, std::move(launch));
    if (!started.ok()) return with_closed_directory(std::move(started).error(), config);
    return started;
  }

  Result<std::unique_ptr<drivers::Task>> recover(const drivers::TaskHandle& handle) override { return executor::recover(host_, name(), handle); }
  Result<std::unique_ptr<drivers::Task>> recover_attempt(std::string_view id) override { return executor::recover_attempt(host_, name(), id); }
  Result<std::vector<std::string>> attempts() override { return executor::attempts(*host_); }

 private:
  Result<> compose(executor::Launch& launch, const TaskConfig& config, const Config& parsed) const {
    isolate::PlanBuilder& plan = launch.plan;
    plan.step(Op::kParentDeathSignal, "tie the task to its executor").a = SIGKILL;
    plan.step(Op::kSetsid, "make a session");
    if (programs_) STEPPE_TRY_VOID(enter_programs(launch, config));
    if (config.network_namespace) {
      plan.inherit(config.network_namespace->get());
      isolate::Step& enter = plan.step(Op::kSetNamespace, "enter the network namespace");
      enter.fd = config.network_namespace->get();
      enter.a = 0x40000000;  // CLONE_NEWNET
    }
    if (parsed.oom_score_adj != 0 || host_->spared_from_oom()) {
      uint32_t path = plan.text("/proc/self/oom_score_adj"), value = plan.text(std::to_string(parsed.oom_score_adj));
      isolate::Step& write = plan.step(Op::kWriteFile, "set oom_score_adj");
      write.text = path;
      write.text2 = value;
    }
    for (const drivers::RlimitSetting& limit : config.rlimits) {
      isolate::Step& s = plan.step(Op::kRlimit, std::format("set resource limit {}", limit.resource));
      s.a = static_cast<uint64_t>(limit.resource);
      s.b = limit.soft;
      s.c = limit.hard;
    }
    std::optional<isolate::Account> account;
    if (!config.user.empty()) {
      STEPPE_TRY(account, find_account(config));
      STEPPE_TRY_VOID(open_allocation_to(account->uid, config));
      become(launch, *account);
    }
    std::string directory = parsed.work_dir.empty() ? config.task_dir_path : parsed.work_dir;
    uint32_t path = plan.text(directory);
    plan.step(Op::kChdir, std::format("enter {}", directory)).text = path;
    launch.profile.work_dir = directory;
    plan.step(Op::kUmask, "set the umask").a = 022;
    plan.step(Op::kExec, std::format("execute {}", parsed.command));
    return set_command(launch, config, parsed, account ? &*account : nullptr);
  }

  Result<> enter_programs(executor::Launch& launch, const TaskConfig& config) const {
    // The view has another /var.
    if (config.task_dir_path.starts_with("/var/")) return {};
    Result<kernel::Fd> view = kernel::make_program_view(*programs_);
    if (!view.ok()) return view.error().code() == Code::kNotFound ? Result<>() : std::move(view).error();

    isolate::Step& enter = launch.plan.step(Op::kSetNamespace, "enter the task root's programs");
    enter.fd = view->get();
    enter.a = launch.profile.namespaces = CLONE_NEWNS;
    launch.hand_over(*std::move(view));
    return {};
  }

  Result<isolate::Account> find_account(const TaskConfig& config) const {
    STEPPE_TRY(kernel::Beneath etc, kernel::Beneath::at("/etc", kernel::Beneath::Links::kFollow));
    STEPPE_TRY(isolate::Account account, isolate::resolve_account(etc, config.user));
    STEPPE_TRY(bool uid_denied, isolate::id_is_listed(options_.denied_host_uids, account.uid));
    STEPPE_TRY(bool gid_denied, isolate::id_is_listed(options_.denied_host_gids, account.gid));
    if (uid_denied || gid_denied) return {Code::kDenied, std::format("running as user \"{}\" is denied on this node", config.user)};
    return account;
  }

  static void become(executor::Launch& launch, const isolate::Account& account) {
    isolate::PlanBuilder& plan = launch.plan;
    uint32_t groups = plan.array(std::as_bytes(std::span(account.groups)));
    isolate::Step& set_groups = plan.step(Op::kGroups, "set groups");
    set_groups.a = account.groups.size();
    set_groups.b = groups;
    plan.step(Op::kSetGid, std::format("become group {}", account.gid)).a = account.gid;
    plan.step(Op::kSetUid, std::format("become user {}", account.uid)).a = account.uid;
    plan.step(Op::kParentDeathSignal, "tie the task to its executor").a = SIGKILL;
    executor::Profile& profile = launch.profile;
    profile.change_identity = account.uid != 0;
    profile.uid = account.uid;
    profile.gid = account.gid;
    profile.groups = account.groups;
    profile.bounding = ~0ull;
  }

  // A job's command is looked for in the task's directories first, as Nomad does. A driver that builds on this one names a
  // program of the host, which the job must not replace.
  Result<> set_command(executor::Launch& launch, const TaskConfig& config, const Config& parsed, const isolate::Account* account) const {
    std::vector<std::string> denied = options_.denied_envvars;
    denied.insert(denied.end(), parsed.denied_envvars.begin(), parsed.denied_envvars.end());
    std::vector<std::string> env;
    for (const std::string& entry : isolate::whole_environment(config.env, account, config.host_env)) {
      if (!env_denied(entry, denied)) env.push_back(entry);
    }
    std::vector<std::string> candidates = isolate::command_candidates(parsed.command, env);
    if (!parsed.command.starts_with('/') || name_ == "raw_exec") {
      const std::string relative = parsed.command.substr(parsed.command.starts_with('/') ? 1 : 0);
      candidates.insert(candidates.begin(), {std::format("{}/local/{}", config.task_dir_path, relative),
                                             std::format("{}/{}", config.task_dir_path, relative)});
    }
    STEPPE_TRY_VOID(isolate::make_executable(config, candidates, isolate::PathsOf::kHost));
    STEPPE_TRY(launch.plan.missing_interpreter, isolate::check_scripts(config, candidates, parsed.args, isolate::PathsOf::kHost, launch.warnings));
    std::vector<std::string> argv = parsed.args;
    argv.insert(argv.begin(), parsed.command);
    launch.plan.command(candidates, argv, env);
    launch.profile.set_env(env, config);
    return {};
  }

  std::shared_ptr<const executor::Host> host_;
  Options options_;
  const std::string name_;
  const std::optional<kernel::ProgramSources> programs_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(std::shared_ptr<const executor::Host> host, Options options, std::string name,
                                             std::optional<kernel::ProgramSources> programs) {
  return std::make_unique<RawExecDriver>(std::move(host), std::move(options), std::move(name), std::move(programs));
}

}  // namespace steppe::raw_exec
