#include "drivers/executor/session.h"
#include "drivers/executor/spawn.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <linux/sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <format>
#include <map>

#include "drivers/api/task_entry.h"
#include "drivers/executor/tool_root.h"
#include "drivers/isolate/ping_filter.h"
#include "drivers/isolate/system_filter.h"
#include "init/base/text.h"
#include "init/frame/frame.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::executor {
namespace {

using drivers::ExecRequest;
using drivers::ExitResult;
using isolate::Op;
using kernel::Fd;

constexpr Duration kSessionStartLimit = std::chrono::seconds(20);
constexpr long kDevptsMagic = 0x1cd1;

struct Ends {
  Fd ours[3];   // stdin, stdout, stderr; or the terminal in [0]
  Fd theirs[3];
};

Result<Ends> make_pipes() {
  Ends ends;
  for (int i = 0; i < 3; ++i) {
    int pair[2];
    if (::pipe2(pair, O_CLOEXEC) != 0) return Error::from_errno(errno, "make a pipe");
    Fd read(pair[0]), write(pair[1]);
    ends.ours[i] = std::move(i == 0 ? write : read);
    ends.theirs[i] = std::move(i == 0 ? read : write);
    if (::fcntl(ends.ours[i].get(), F_SETFL, O_NONBLOCK) != 0) return Error::from_errno(errno, "make a pipe non-blocking");
  }
  return ends;
}

// The multiplexer of the task's own devpts, so that the terminal has a name inside. The task may have put anything
// under its names, so links are refused and what was opened is checked to be a devpts's ptmx (CVE-2025-52565).
Result<Fd> open_multiplexer(const Profile& profile, const kernel::Process& target) {
  if (!profile.isolated) return kernel::open_host("/dev/ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK);
  STEPPE_TRY(kernel::Beneath root, kernel::Beneath::at(std::format("/proc/{}/root", target.pid())));
  // Checked before it is opened: the task's device policy does not hold for the agent.
  STEPPE_TRY(Fd fd, root.open("dev/pts/ptmx", O_PATH));
  struct stat st;
  struct statfs fs;
  bool genuine = ::fstat(fd.get(), &st) == 0 && ::fstatfs(fd.get(), &fs) == 0 && S_ISCHR(st.st_mode) &&
                 st.st_rdev == makedev(5, 2) && fs.f_type == kDevptsMagic;
  if (!genuine) return {Code::kDenied, "the task's /dev/pts/ptmx is not a terminal multiplexer"};
  return kernel::open_host(std::format("/proc/self/fd/{}", fd.get()), O_RDWR | O_NONBLOCK);
}

Result<> set_size(int terminal, uint16_t rows, uint16_t columns) {
  winsize size = {rows, columns, 0, 0};
  if (::ioctl(terminal, TIOCSWINSZ, &size) != 0) return Error::from_errno(errno, "set the terminal's size");
  return {};
}

Result<Ends> make_terminal(const Profile& profile, const kernel::Process& target, const ExecRequest& request) {
  Ends ends;
  STEPPE_TRY(ends.ours[0], open_multiplexer(profile, target));
  int unlock = 0;
  if (::ioctl(ends.ours[0].get(), TIOCSPTLCK, &unlock) != 0) return Error::from_errno(errno, "unlock a terminal");
  ends.theirs[0] = Fd(::ioctl(ends.ours[0].get(), TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC));
  if (!ends.theirs[0]) return Error::from_errno(errno, "open a terminal");
  // Programs open it again, as /dev/stderr or by its name.
  if (profile.change_identity && ::fchown(ends.theirs[0].get(), profile.uid, static_cast<gid_t>(-1)) != 0) {
    return Error::from_errno(errno, "hand the terminal to the user");
  }
  STEPPE_TRY_VOID(set_size(ends.ours[0].get(), request.rows, request.columns));
  return ends;
}

// The variables that the task's first process was started with. Many servers write what `ps` shows over them (nginx,
// PostgreSQL, sshd): what is missing then is taken from what the client knows, if the task was given it.
std::vector<std::string> task_environment(const Profile& profile, const kernel::Process& target, const std::vector<std::string>& known) {
  std::map<std::string, std::string, std::less<>> found;
  std::string text = kernel::read_host_file(std::format("/proc/{}/environ", target.pid()), Bytes::mib(4)).value_or("");
  // Another process may have the number by now.
  if (!target.ended().value_or(true)) {
    for (std::string_view entry : split(text, '\0')) {
      if (size_t equals = entry.find('='); equals != entry.npos && equals != 0) found.emplace(entry.substr(0, equals), entry);
    }
  }
  std::vector<std::string> out;
  if (profile.env_names.empty()) {  // written by an agent that did not keep them
    for (auto& [name, entry] : found) out.push_back(std::move(entry));
    return out;
  }
  for (const std::string& entry : profile.added_env) found.try_emplace(entry.substr(0, entry.find('=')), entry);
  for (const std::string& entry : known) found.try_emplace(entry.substr(0, entry.find('=')), entry);
  for (const std::string& name : profile.env_names) {
    if (auto entry = found.find(name); entry != found.end()) out.push_back(std::move(entry->second));
  }
  return out;
}

void set_variable(std::vector<std::string>& env, const std::string& entry) {
  const std::string prefix = entry.substr(0, entry.find('=')) + "=";
  std::erase_if(env, [&](const std::string& old) { return old.starts_with(prefix); });
  env.push_back(entry);
}

// The task may have put a device there, which the agent must not open.
Result<std::string> read_task_file(const kernel::Beneath& root, const std::string& path) {
  STEPPE_TRY(const Fd file, root.open(path, O_PATH));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  if (info.type != kernel::FileType::kFile) return {Code::kInvalid, path + " is not a regular file"};
  return kernel::read_host_file(std::format("/proc/self/fd/{}", file.get()), Bytes::mib(4));
}

Result<> change_user(const kernel::Process& target, Profile& profile, ExecRequest& request) {
  if (!profile.isolated) return {Code::kUnsupported, "a task without isolation keeps its user"};

  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(std::format("/proc/{}/root", target.pid())));
  STEPPE_TRY(const isolate::Account account,
             isolate::resolve_account(read_task_file(root, "etc/passwd").value_or(""), read_task_file(root, "etc/group").value_or(""), request.user));

  profile.uid = account.uid;
  profile.gid = account.gid;
  profile.groups = account.groups;
  set_variable(request.env, "HOME=" + (account.home.empty() ? "/" : account.home));
  return {};
}

// Returns the mount namespace that the command enters.
Result<Fd> use_tool_root(const kernel::Process& target, Profile& profile, ExecRequest& request) {
  // The task's set-id programs would run on the libraries and the /etc of an image that the caller chose.
  profile.no_new_privileges = true;
  profile.work_dir = "/task";

  std::erase_if(request.env, [](const std::string& entry) { return entry.starts_with("LD_"); });
  set_variable(request.env, std::format("PATH={}", isolate::kUsualPath));
  for (const std::string& entry : request.tool_env) set_variable(request.env, entry);
  return make_tool_namespace(target, *request.tool_root);
}

// It starts as root on the host, so it gets nothing of the task's environment.
Result<> add_host_program(isolate::PlanBuilder& plan, const Profile& profile, const kernel::Process& target, std::vector<std::string> argv) {
  if (!profile.isolated) return {Code::kUnsupported, "the task has no root of its own"};

  STEPPE_TRY(const uint64_t mounts, drivers::mount_namespace_of(target.pid()));
  if (target.ended().value_or(true)) return {Code::kNotFound, "the task has ended"};
  const uint64_t capabilities = profile.uid == 0 ? profile.bounding : profile.ambient;
  argv.push_back(drivers::TaskEntry{target.pid(), mounts, profile.namespaces, profile.uid, profile.gid, capabilities, profile.groups}.encode());

  plan.step(Op::kExec, std::format("execute {}", argv.front()));
  plan.command({argv.front()}, argv, {});
  return {};
}

// The limits of the task's first process, which has the job's `ulimit`. prlimit(2) would need CAP_SYS_RESOURCE.
Result<std::vector<drivers::RlimitSetting>> limits_of(const kernel::Process& target) {
  constexpr size_t kSoftColumn = 26, kHardColumn = 47, kWidth = 20;
  STEPPE_TRY(const std::string table, kernel::read_host_file(std::format("/proc/{}/limits", target.pid())));

  // The rows are in the order of the resources' numbers.
  std::vector<drivers::RlimitSetting> out;
  for (const std::string_view row : split(table, '\n')) {
    if (!row.starts_with("Max ") || row.size() <= kHardColumn) continue;
    const auto value = [&](size_t column) { return parse_uint(trim(row.substr(column, kWidth))).value_or(RLIM_INFINITY); };
    out.push_back({static_cast<int>(out.size()), value(kSoftColumn), value(kHardColumn)});
  }
  return out;
}

Result<> compose(isolate::PlanBuilder& plan, const Host& host, const Profile& profile, const kernel::Process& target, const ExecRequest& request,
                 const Fd& tool_namespace) {
  plan.step(Op::kParentDeathSignal, "tie the command to its executor").a = SIGKILL;
  plan.step(Op::kSetsid, "make a session");
  if (request.tty) plan.step(Op::kControllingTty, "take the terminal");
  if (!profile.device_cgroup.empty()) {
    const uint32_t path = plan.text(profile.device_cgroup + "/cgroup.procs");
    plan.step(Op::kJoinCgroup, "join the task's device cgroup").text = path;
  }
  if (host.spared_from_oom()) {
    // While /proc is still the host's: the task's could be anything.
    uint32_t path = plan.text("/proc/self/oom_score_adj"), zero = plan.text("0");
    isolate::Step& write = plan.step(Op::kWriteFile, "reset oom_score_adj");
    write.text = path;
    write.text2 = zero;
  }
  if (request.host_program) return add_host_program(plan, profile, target, request.argv);
  if (profile.isolated || profile.namespaces != 0) {
    plan.inherit(target.fd());
    uint64_t pid_namespace = profile.namespaces & CLONE_NEWPID;
    if (pid_namespace != 0) {
      // Takes effect for children only, so the executor enters it before it clones.
      isolate::Step& enter = plan.prelude(Op::kSetNamespace, "enter the task's process namespace");
      enter.fd = target.fd();
      enter.a = pid_namespace;
    }
    isolate::Step& enter = plan.step(Op::kSetNamespace, "enter the task's namespaces");
    enter.fd = target.fd();
    enter.a = profile.namespaces & ~static_cast<uint64_t>(CLONE_NEWPID);
  }
  if (tool_namespace) {
    plan.inherit(tool_namespace.get());
    isolate::Step& enter = plan.step(Op::kSetNamespace, "enter the debug image");
    enter.fd = tool_namespace.get();
    enter.a = CLONE_NEWNS;
  }
  if (profile.change_identity) {
    isolate::Identity identity;
    identity.account.uid = profile.uid;
    identity.account.gid = profile.gid;
    identity.account.groups = profile.groups;
    identity.bounding = profile.bounding;
    identity.ambient = profile.ambient;
    identity.no_new_privileges = profile.no_new_privileges;
    identity.work_dir = profile.work_dir;
    if (request.tool_root || !request.user.empty()) {
      STEPPE_TRY(identity.rlimits, limits_of(target));
    }
    std::vector<sock_filter> filter;
    if (profile.filter) {
      STEPPE_TRY(filter, isolate::build_system_filter(profile.bounding));
      if (profile.may_ping) isolate::allow_ping(identity.bounding, filter);
    }
    identity.filter = filter;
    plan.step(Op::kOwnPipes, "hand the pipes to the user").a = profile.uid;
    isolate::add_identity(plan, identity);
  } else if (!profile.work_dir.empty()) {
    uint32_t path = plan.text(profile.work_dir);
    plan.step(Op::kChdir, "enter the task's directory").text = path;
  }
  plan.step(Op::kExec, std::format("execute {}", request.argv.front()));
  std::vector<std::string> env = request.env;
  if (request.tty) env.emplace_back("TERM=xterm");
  plan.command(isolate::command_candidates(request.argv.front(), env), request.argv, env);
  return {};
}

class Session : public drivers::ExecSession {
 public:
  Session(Started started, Ends ends, const ExecRequest& request, Fd record)
      : started_(std::move(started)), ends_(std::move(ends)), tty_(request.tty), record_(std::move(record)), tool_root_(request.tool_root) {}
  ~Session() override {
    // Closing the connection ends the command; the executor is our child and must be reaped.
    if (reaped_) return;
    (void)started_.connection.call(Verb::kKill);
    auto ended = started_.executor.wait(std::chrono::seconds(2));
    if (!ended.ok() || !*ended) (void)started_.executor.signal(SIGKILL);
    (void)started_.executor.wait(std::chrono::seconds(2));
    (void)started_.executor.reap();
  }

  int terminal() const override { return tty_ ? ends_.ours[0].get() : -1; }
  int stdin_fd() const override { return tty_ ? -1 : ends_.ours[0].get(); }
  int stdout_fd() const override { return tty_ ? -1 : ends_.ours[1].get(); }
  int stderr_fd() const override { return tty_ ? -1 : ends_.ours[2].get(); }
  void close_stdin() override {
    if (!tty_) ends_.ours[0].reset();
  }
  int wait_fd() const override { return started_.executor.fd(); }

  Result<ExitResult> reap() override {
    STEPPE_TRY(bool ended, started_.executor.ended());
    if (!ended) return {Code::kUnavailable, "the command still runs"};
    (void)started_.executor.reap();
    reaped_ = true;
    auto result = read_exit_record(record_);
    if (result.ok()) return result;
    ExitResult lost;
    lost.error = "the command's executor died without a record";
    return lost;
  }

  Result<> signal(int number) override {
    STEPPE_TRY(Reply reply, started_.connection.call(Verb::kSignal, number));
    if (reply.error != 0) return Error::from_errno(reply.error, std::format("send signal {}", number));
    return {};
  }

  Result<> resize(uint16_t rows, uint16_t columns) override {
    if (!tty_) return {Code::kInvalid, "the command has no terminal"};
    return set_size(ends_.ours[0].get(), rows, columns);
  }

 private:
  Started started_;
  Ends ends_;
  bool tty_;
  Fd record_;
  std::shared_ptr<const Fd> tool_root_;  // its files stay while the command runs
  bool reaped_ = false;
};

}  // namespace

Result<ExitResult> decode_exit_record(ByteView bytes) {
  STEPPE_TRY(frame::Message message, frame::decode(bytes, frame::kExitRecord, 1, kMaxRecord));
  ExitResult out;
  out.signal = static_cast<int>(message.integer(kExitSignal));
  out.code = out.signal != 0 ? 128 + out.signal : static_cast<int>(message.integer(kExitCode));
  out.oom_killed = message.integer(kOomKilled) != 0;
  out.lease_ended = message.integer(kLeaseEnded) != 0;
  out.at = WallTime{message.integer(kEndedAtNs)};
  return out;
}

Result<ExitResult> read_exit_record(const Fd& record) {
  STEPPE_TRY(std::string bytes, kernel::read_all(record, "exit record", Bytes{kMaxRecord}));
  if (bytes.empty()) return {Code::kUnavailable, "no exit record yet"};
  return decode_exit_record(as_bytes(bytes));
}

Result<std::unique_ptr<drivers::ExecSession>> open_session(std::shared_ptr<const Host> host, Profile profile,
                                                           const kernel::Process& target, const kernel::Cgroup* cgroup,
                                                           ExecRequest request) {
  if (request.argv.empty() || request.argv.front().empty()) return {Code::kInvalid, "exec: no command given"};
  if (request.env.empty()) request.env = task_environment(profile, target, request.known_env);
  if (!request.user.empty()) STEPPE_TRY_VOID(change_user(target, profile, request));
  STEPPE_TRY(const Fd tool_namespace, request.tool_root ? use_tool_root(target, profile, request) : Fd());

  STEPPE_TRY(Ends ends, request.tty ? make_terminal(profile, target, request) : make_pipes());
  Fd record(::memfd_create("steppe-exit", MFD_CLOEXEC));
  if (!record) return Error::from_errno(errno, "make an exit record");
  isolate::PlanBuilder plan;
  STEPPE_TRY_VOID(compose(plan, *host, profile, target, request, tool_namespace));
  plan.head.null_fd = host->dev_null();
  plan.head.record_fd = record.get();
  plan.head.sync_record = 0;
  plan.head.kill_mode = isolate::KillMode::kDescendants;
  for (int i = 0; i < 3; ++i) {
    const Fd& end = request.tty ? ends.theirs[0] : ends.theirs[i];
    plan.head.stdio_fd[i] = end.get();
    plan.inherit(end.get());
  }
  if (cgroup != nullptr) {
    plan.head.cgroup_fd = cgroup->fd();
    plan.inherit(cgroup->fd());
  }
  plan.inherit(host->dev_null());
  plan.inherit(record.get());
  STEPPE_TRY(Started started, spawn_executor(host->program(), plan, "steppe-executor: exec", kSessionStartLimit));
  for (Fd& end : ends.theirs) end.reset();
  return std::unique_ptr<drivers::ExecSession>(new Session(std::move(started), std::move(ends), request, std::move(record)));
}

}  // namespace steppe::executor
