#include "drivers/oci/container_plan.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/resource.h>

#include <algorithm>
#include <format>
#include <map>

#include "drivers/api/kept_layers.h"
#include "drivers/isolate/script_faults.h"
#include "drivers/isolate/volume_mounts.h"
#include "drivers/oci/device_files.h"
#include "drivers/oci/file_systems.h"
#include "drivers/oci/gpu_libraries.h"
#include "drivers/oci/held_ports.h"
#include "drivers/oci/image_user.h"
#include "drivers/oci/terminal.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

using isolate::Op;

constexpr uint64_t kKernelApi = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC;
constexpr rlim_t kOpenFiles = 1 << 20;  // more makes programs that walk all descriptors slow
constexpr const char* kInitPath = "/sbin/docker-init";

void write_step(isolate::PlanBuilder& plan, const std::string& path, const std::string& value, std::string what) {
  const uint32_t file = plan.text(path), content = plan.text(value);
  isolate::Step& step = plan.step(Op::kWriteFile, std::move(what));
  step.text = file;
  step.text2 = content;
}

// Only what belongs to a namespace of the container's own; the rest would change the host.
Result<> add_sysctls(const Start& start, isolate::PlanBuilder& plan) {
  for (const auto& [name, value] : start.config.sysctls) {
    const bool ipc = name.starts_with("kernel.shm") || name.starts_with("kernel.msg") || name == "kernel.sem" ||
                     name.starts_with("fs.mqueue.");
    const bool own =
        name.starts_with("net.") ? start.task.network_namespace.has_value() : ipc && !start.config.host_ipc;
    if (!own || name.contains('/') || name.contains("..")) {
      return {Code::kInvalid,
              std::format("sysctl {}: it does not belong to a namespace of this container's own", name)};
    }
    std::string path = "root/proc/sys/" + name;
    std::ranges::replace(path, '.', '/');
    write_step(plan, path, value, "set sysctl " + name);
  }
  return {};
}

bool manages_cgroups(const Start& start) { return start.systemd && !start.config.host_cgroups; }

// The container gets a cgroup below the task's, so that it cannot write to its own limits.
void delegate_cgroup(executor::Launch& launch) {
  launch.prepare_cgroup.emplace_back([](const kernel::Cgroup& cgroup) -> Result<> {
    STEPPE_TRY_VOID(cgroup.make("container"));
    STEPPE_TRY_VOID(cgroup.write("cgroup.max.depth", "16"));
    return cgroup.write("cgroup.max.descendants", "1024");
  });

  const uint32_t file = launch.plan.text("container/cgroup.procs");
  launch.plan.step(Op::kJoinCgroup, "enter the container's cgroup").text = file;
}

Result<> mount_kernel(const Start& start, const Runtime& runtime, MountTree& tree, isolate::PlanBuilder& plan) {
  const bool privileged = start.config.privileged;
  STEPPE_TRY_VOID(tree.mount_inside("proc", "proc", kKernelApi, "source=proc"));
  STEPPE_TRY_VOID(add_sysctls(start, plan));
  const int64_t oom_score = std::max(start.config.oom_score_adj, start.options.oom_score_adj);
  if (oom_score != 0 || runtime.host.spared_from_oom()) {
    write_step(plan, "root/proc/self/oom_score_adj", std::to_string(oom_score), "set oom_score_adj");
  }
  const uint64_t sys = kKernelApi | (privileged ? 0 : MOUNT_ATTR_RDONLY);
  STEPPE_TRY_VOID(tree.mount_inside("sysfs", "sys", sys, "source=sysfs"));
  if (runtime.host.cgroup_parent() != nullptr)
    STEPPE_TRY_VOID(
        tree.mount_inside("cgroup2", "sys/fs/cgroup", manages_cgroups(start) ? kKernelApi : sys, "source=cgroup"));
  if (privileged) return {};
  for (const std::string& name : runtime.base.proc_covers()) tree.move_from_template("cover/" + name, "proc/" + name);
  if (runtime.base.has_sys() && kernel::open_host("/sys/firmware", O_PATH).ok()) {
    tree.move_from_template("sys/firmware", "sys/firmware");
  }
  return {};
}

Result<> mount_own_file(const Start& start, MountTree& tree, const std::string& target, ByteView content, mode_t mode) {
  const std::string name = target.substr(target.rfind('/') + 1);
  STEPPE_TRY_VOID(start.scratch.write(name, content, mode));
  STEPPE_TRY(const kernel::Fd file, start.scratch.open(name, O_PATH));
  const bool read_only = start.config.read_only_root || (mode & 0200) == 0;
  STEPPE_TRY(kernel::DetachedMount mount, make_bind(file, MOUNT_ATTR_NODEV | (read_only ? MOUNT_ATTR_RDONLY : 0)));
  return tree.attach(std::move(mount), target);
}

// After the volumes, which would hide them. A job's mount of the file itself stays.
Result<> mount_name_files(const Start& start, MountTree& tree) {
  const drivers::Container& container = *start.task.container;
  const std::pair<const char*, std::string> files[] = {{"/etc/hostname", container.hostname + "\n"},
                                                       {"/etc/hosts", container.hosts},
                                                       {"/etc/resolv.conf", container.resolv_conf}};

  for (const auto& [path, content] : files) {
    const auto place = tree.resolve(path, MountTree::Missing::kMakeFile);
    if (!place.ok() && place.error().sys_errno() == EROFS) {
      start.warnings.push_back(std::format("{} is missing: the read-only mount there has no such file", path));
    } else if (!place.ok() || !tree.is_mount_point(*place)) {
      STEPPE_TRY_VOID(mount_own_file(start, tree, path, as_bytes(content), 0644));
    }
  }
  return {};
}

// Before the volumes, so that nothing is made in those.
Result<> mount_own_files(const Start& start, const Runtime& runtime, MountTree& tree) {
  // Programs look for these two: one to know that they are in a container, the other to find their mounts.
  (void)tree.resolve("/.dockerenv", MountTree::Missing::kMakeFile);
  if (auto etc = tree.resolve("/etc", MountTree::Missing::kFail); etc.ok() && etc->fd) {
    (void)kernel::Beneath(std::move(etc->fd), "/etc").symlink("/proc/mounts", "mtab");
  }
  if (!start.config.init) return {};
  STEPPE_TRY(const std::string program,
             kernel::read_host_file(std::format("/proc/self/fd/{}", runtime.host.program()), Bytes::mib(4)));
  return mount_own_file(start, tree, kInitPath, as_bytes(program), 0555);
}

// The task's variables win over the image's. The host's are not passed on.
std::vector<std::string> container_environment(const Start& start, const isolate::Account& account) {
  std::map<std::string, std::string> all = {{"PATH", std::format("PATH={}", isolate::kUsualPath)},
                                            {"HOSTNAME", "HOSTNAME=" + start.task.container->hostname},
                                            {"HOME", "HOME=" + account.home}};
  if (start.config.tty) all["TERM"] = "TERM=xterm";
  if (start.systemd) all["container"] = "container=podman";

  for (const auto* list : {&start.task.container->process.env, &start.task.env}) {
    for (const std::string& entry : *list) {
      if (entry.contains('=')) all[entry.substr(0, entry.find('='))] = entry;
    }
  }
  std::vector<std::string> out;
  out.reserve(all.size());
  for (auto& [name, entry] : all) out.push_back(std::move(entry));
  return out;
}

Result<isolate::Identity> identify(const Start& start, const Runtime& runtime, const MountTree& tree) {
  const drivers::ImageProcess& image = start.task.container->process;
  const std::string& user = !start.task.user.empty()     ? start.task.user
                            : !start.config.user.empty() ? start.config.user
                                                         : image.user;
  STEPPE_TRY(const std::string passwd, tree.read("/etc/passwd"));
  STEPPE_TRY(const std::string group, tree.read("/etc/group"));
  isolate::Identity out{.bounding = runtime.bounding, .inherits_bounding = true, .filter = runtime.filter};
  STEPPE_TRY(out.account, resolve_image_user(passwd, group, user, start.config.group_add));
  out.no_new_privileges = start.config.no_new_privileges;
  out.work_dir = !start.config.work_dir.empty() ? start.config.work_dir : image.work_dir.empty() ? "/" : image.work_dir;
  STEPPE_TRY_VOID(tree.resolve(out.work_dir, MountTree::Missing::kMakeDirectory).wrap("work_dir"));
  if (rlimit now; ::getrlimit(RLIMIT_NOFILE, &now) == 0) {
    out.rlimits.push_back({RLIMIT_NOFILE, std::min(now.rlim_max, kOpenFiles), std::min(now.rlim_max, kOpenFiles)});
  }
  for (const auto& limit : start.config.limits) {
    std::erase_if(out.rlimits, [&](const drivers::RlimitSetting& one) { return one.resource == limit.resource; });
    out.rlimits.push_back({limit.resource, limit.soft, limit.hard});
  }
  return out;
}

// Returns the CLONE_NEW* flags of the namespaces that are not the host's.
Result<uint64_t> enter_namespaces(const Start& start, const Runtime& runtime, executor::Launch& launch) {
  const drivers::ContainerConfig& config = start.config;
  isolate::PlanBuilder& plan = launch.plan;
  const bool cgroup = runtime.host.cgroup_parent() != nullptr;
  if (config.host_pid && !cgroup)
    return {Code::kUnsupported, "pid_mode = \"host\" needs cgroup v2 to find what it starts"};
  launch.preparation = usual_preparation(runtime.base, runtime.bounding);
  uint64_t& own = launch.preparation->namespaces;
  own &= ~static_cast<uint64_t>((config.host_pid ? CLONE_NEWPID : 0) | (config.host_ipc ? CLONE_NEWIPC : 0) |
                                (config.host_uts ? CLONE_NEWUTS : 0));
  uint64_t all = own;
  plan.head.kill_mode = cgroup ? isolate::KillMode::kCgroup : isolate::KillMode::kPidNamespace;
  plan.step(Op::kParentDeathSignal, "tie the container to its executor").a = SIGKILL;
  plan.step(Op::kSetsid, "make a session");
  if (start.task.network_namespace) {
    plan.inherit(start.task.network_namespace->get());
    isolate::Step& enter = plan.step(Op::kSetNamespace, "enter the network namespace");
    enter.fd = start.task.network_namespace->get();
    enter.a = CLONE_NEWNET;
    all |= CLONE_NEWNET;
  }
  if (cgroup && !config.host_cgroups) {
    if (manages_cgroups(start)) delegate_cgroup(launch);
    plan.step(Op::kUnshare, "make a cgroup namespace").a = CLONE_NEWCGROUP;
    all |= CLONE_NEWCGROUP;
  }
  if (!config.host_uts) {
    const uint32_t name = plan.text(start.task.container->hostname);
    plan.step(Op::kHostname, "set the host name").text = name;
  }
  return all;
}

// Standard input that never ends: a pipe that the container itself holds open for writing.
Result<> keep_input_open(executor::Launch& launch) {
  STEPPE_TRY(const kernel::Pipe pipe, kernel::make_pipe());
  STEPPE_TRY(kernel::Fd both, kernel::open_host(std::format("/proc/self/fd/{}", pipe.read.get()), O_RDWR));
  launch.plan.head.stdio_fd[0] = both.get();
  launch.hand_over(std::move(both));
  return {};
}

Result<kernel::DetachedMount> make_container_root(const Start& start) {
  const std::vector<std::string>& layers = start.task.container->layers;
  if (!start.config.keeps_layer) return make_overlay(layers, start.scratch, start.nodev);

  STEPPE_TRY(const kernel::Beneath kept, drivers::open_kept_layer(start.data_root, start.task.id, layers));
  return make_overlay(layers, start.scratch, start.nodev, &kept);
}

executor::Profile profile_of(const isolate::Identity& identity, uint64_t namespaces) {
  return {.isolated = true,
          .namespaces = namespaces,
          .uid = identity.account.uid,
          .gid = identity.account.gid,
          .groups = identity.account.groups,
          .bounding = identity.bounding,
          .filter = !identity.filter.empty(),
          .no_new_privileges = identity.no_new_privileges,
          .change_identity = true,
          .work_dir = identity.work_dir};
}

// Returns missing_interpreter() of the command.
Result<std::string> check_container_scripts(const Start& start, const MountTree& tree,
                                            const std::vector<std::string>& argv,
                                            const std::vector<std::string>& candidates, const std::string& work_dir) {
  const auto find = [&](const std::string& path) {
    return tree.resolve(path.starts_with('/') ? path : work_dir + "/" + path, MountTree::Missing::kFail);
  };

  for (const std::string& path : isolate::script_arguments({argv.begin() + 1, argv.end()})) {
    if (const auto file = find(path); file.ok())
      STEPPE_TRY_VOID(isolate::check_line_ends(file->fd, path, isolate::ScriptUse::kArgument, start.warnings));
  }
  for (const std::string& path : candidates) {
    const auto file = find(path);
    if (!file.ok()) continue;

    STEPPE_TRY_VOID(isolate::check_line_ends(file->fd, path, isolate::ScriptUse::kCommand, start.warnings));
    return isolate::missing_interpreter(file->fd);
  }
  return std::string();
}

}  // namespace

executor::Preparation usual_preparation(const isolate::TemplateRoot& base, kernel::CapabilitySet bounding) {
  return {.mount_namespace = base.namespace_fd(),
          .namespaces = CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWPID | CLONE_NEWIPC,
          .bounding = bounding};
}

std::vector<std::string> container_arguments(const drivers::ContainerConfig& config,
                                             const drivers::ImageProcess& image) {
  std::vector<std::string> out = config.entrypoint.empty() ? image.entrypoint : config.entrypoint;
  if (out == std::vector<std::string>{""}) out.clear();
  if (!config.command.empty()) out.push_back(config.command);
  out.insert(out.end(), config.args.begin(), config.args.end());
  if (config.entrypoint.empty() && config.command.empty() && config.args.empty()) {
    out.insert(out.end(), image.command.begin(), image.command.end());
  }
  return out;
}

bool runs_systemd(const drivers::ContainerConfig& config, const drivers::ImageProcess& image) {
  using enum drivers::ContainerConfig::Systemd;
  if (config.systemd != kByCommand) return config.systemd == kAlways;

  const std::vector<std::string> argv = container_arguments(config, image);
  constexpr std::string_view kInits[] = {"systemd", "/sbin/init", "/usr/sbin/init", "/usr/local/sbin/init"};
  return !argv.empty() && (std::ranges::contains(kInits, argv.front()) || argv.front().ends_with("/systemd"));
}

Result<> compose_container(const Start& start, const Runtime& runtime, executor::Launch& launch) {
  std::vector<std::string> argv = container_arguments(start.config, start.task.container->process);
  if (argv.empty()) return {Code::kInvalid, "neither the image nor the task's config has a command"};
  if (start.config.init) argv.insert(argv.begin(), {kInitPath, "--"});
  STEPPE_TRY_VOID(hold_ports(start.task.container->host_ports, launch).wrap("ports"));

  isolate::PlanBuilder& plan = launch.plan;
  STEPPE_TRY(const uint64_t namespaces, enter_namespaces(start, runtime, launch));
  STEPPE_TRY(kernel::DetachedMount root, make_container_root(start));
  MountTree tree(plan, launch.keep, std::move(root));
  STEPPE_TRY_VOID(announce_gpu_libraries(start, tree).wrap("the GPU's libraries"));
  STEPPE_TRY_VOID(mount_kernel(start, runtime, tree, plan));

  STEPPE_TRY(const std::vector<DeviceRule> devices, mount_devices(start, tree));
  STEPPE_TRY_VOID(mount_terminals(start, tree, launch));
  if (start.nodev != 0 && (runtime.bounding & kernel::capability_bit(CAP_NET_ADMIN)) != 0) {
    STEPPE_TRY_VOID(provide_tunnel(start, tree, plan));
  }

  STEPPE_TRY_VOID(mount_own_files(start, runtime, tree));
  // Before anything is mounted below a shared mount, whence it would reach the host.
  const auto privileged = start.config.privileged ? isolate::Privileged::kYes : isolate::Privileged::kNo;
  STEPPE_TRY_VOID(isolate::check_propagation(start.task.mounts, privileged));
  STEPPE_TRY(const std::vector<kernel::Fd> to_own, mount_volumes(start, tree));
  STEPPE_TRY_VOID(mount_name_files(start, tree));

  STEPPE_TRY(const isolate::Identity identity, identify(start, runtime, tree));
  STEPPE_TRY_VOID(isolate::adopt_volumes(start.task.mounts, identity.account));
  for (const kernel::Fd& volume : to_own) {
    STEPPE_TRY_VOID(change_owners(volume, identity.account.uid, identity.account.gid).wrap("the volume option U"));
  }

  launch.profile = profile_of(identity, namespaces);
  if (start.nodev == 0 && !start.config.privileged) STEPPE_TRY_VOID(runtime.devices.apply(devices, launch));
  if (start.config.read_only_root) {
    isolate::Step& seal = plan.step(Op::kRemountReadOnly, "make the root read-only");
    seal.fd = tree.root();
    seal.a = MOUNT_ATTR_RDONLY;
  }
  plan.step(Op::kPivot, "make the image the root").fd = tree.root();

  if (start.config.tty) STEPPE_TRY_VOID(give_terminal_to(identity.account.uid, launch));
  else if (start.config.interactive) STEPPE_TRY_VOID(keep_input_open(launch));
  plan.step(Op::kOwnPipes, "hand the output pipes to the user").a = identity.account.uid;
  isolate::add_identity(plan, identity);
  plan.step(Op::kExec, "execute " + argv.front());
  const std::vector<std::string> env = container_environment(start, identity.account);
  const std::vector<std::string> candidates = isolate::command_candidates(argv.front(), env);
  STEPPE_TRY(plan.missing_interpreter, check_container_scripts(start, tree, argv, candidates, identity.work_dir));
  plan.command(candidates, argv, env);
  launch.profile.set_env(env, start.task);
  return {};
}

}  // namespace steppe::oci
