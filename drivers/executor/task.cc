#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <format>
#include <mutex>

#include "drivers/executor/host.h"
#include "drivers/executor/limits.h"
#include "drivers/executor/session.h"
#include "drivers/executor/spawn.h"
#include "init/base/text.h"
#include "init/frame/frame.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::executor {
namespace {

using drivers::ExitResult;
using drivers::Task;
using drivers::TaskConfig;
using drivers::TaskHandle;
using kernel::Beneath;
using kernel::Cgroup;
using kernel::Fd;
using kernel::Process;

// The files of a run directory. The order in which they appear is what recovery reasons about: the record and the
// socket before the executor, the handle after its start report.
constexpr const char* kRecordFile = "exit";
constexpr const char* kSocketFile = "control";
constexpr const char* kProfileFile = "profile";
constexpr const char* kHandleFile = "handle";

bool id_fits(std::string_view id) {
  return !id.empty() && id.size() <= 120 && !id.starts_with('.') && std::ranges::all_of(id, [](unsigned char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
  });
}

// Kills and removes a task's cgroup; absent is fine.
Result<> remove_cgroup(const Host& host, const std::string& id) {
  if (host.cgroup_parent() == nullptr) return {};
  // Most often nobody is left in it.
  Result<> removed = host.cgroup_parent()->remove(id);
  if (removed.ok() || removed.error().code() != Code::kUnavailable) return removed;
  auto cgroup = host.cgroup_parent()->open(id);
  if (!cgroup.ok()) return cgroup.error().code() == Code::kNotFound ? Result<>() : Result<>(std::move(cgroup).error());
  (void)cgroup->kill();
  removed = host.cgroup_parent()->remove(id);
  // Killed processes take a moment to be gone; each is waited for through its pidfd.
  for (int tries = 0; tries < 100 && !removed.ok() && removed.error().code() == Code::kUnavailable; ++tries) {
    auto procs = cgroup->read("cgroup.procs");
    size_t waited = 0;
    for (std::string_view line : split(procs.ok() ? *procs : "", '\n')) {
      auto pid = parse_int(line);
      if (!pid.ok()) continue;
      auto process = Process::open(static_cast<int>(*pid));
      if (process.ok() && ++waited) (void)process->wait(std::chrono::milliseconds(200));
    }
    removed = host.cgroup_parent()->remove(id);
  }
  return removed;
}

// A process that waits for its disk is frozen only when that call returns.
Result<> wait_until_frozen(const Cgroup& cgroup, const Clock& clock, MonoTime until) {
  const Fd events(::openat(cgroup.fd(), "cgroup.events", O_RDONLY | O_CLOEXEC));
  if (!events) return Error::from_errno(errno, "open cgroup.events");

  while (clock.now() < until) {
    char text[128];
    const ssize_t size = ::pread(events.get(), text, sizeof text, 0);
    if (size < 0) return Error::from_errno(errno, "read cgroup.events");
    if (std::string_view(text, static_cast<size_t>(size)).contains("frozen 1")) return {};

    // The kernel delays its notifications by up to 10 ms.
    pollfd changed = {events.get(), POLLPRI, 0};
    ::poll(&changed, 1, 1);
  }
  return {Code::kTimeout, "its processes did not pause in time"};
}

class ExecutorTask : public Task {
 public:
  ExecutorTask(std::shared_ptr<const Host> host, TaskHandle handle, std::vector<std::string> warnings, Beneath directory)
      : host_(std::move(host)), handle_(std::move(handle)), warnings_(std::move(warnings)), directory_(std::move(directory)) {}

  void running(Started started) {
    connection_ = std::move(started.connection);
    executor_ = std::move(started.executor);
    task_ = std::move(started.task);
    ended_ = std::move(started.ended);
    if (host_->cgroup_parent() != nullptr && !handle_.cgroup.empty()) {
      auto cgroup = host_->cgroup_parent()->open(handle_.id);
      if (cgroup.ok()) cgroup_ = std::move(*cgroup);
    }
  }
  Result<> ended() {
    done_ = Fd(::eventfd(1, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!done_) return Error::from_errno(errno, "make an event descriptor");
    return {};
  }

  const TaskHandle& handle() const override { return handle_; }
  const std::vector<std::string>& warnings() const override { return warnings_; }
  std::string host_notice() const override { return std::ranges::contains(warnings_, host_->limits_missing()) ? host_->limits_missing() : ""; }
  int wait_fd() const override { return done_.valid() ? done_.get() : ended_.valid() ? ended_.get() : executor_.fd(); }

  Result<ExitResult> reap() override {
    if (!done_.valid()) {
      STEPPE_TRY(bool gone, is_gone());
      if (!gone) return {Code::kUnavailable, std::format("task {} still runs", handle_.id)};
      // Not a child of ours after a restart of the agent; then whoever adopted it reaps. One that is still on its way
      // out is reaped by destroy().
      (void)executor_.reap();
    }
    auto record = directory_.open(kRecordFile, O_RDONLY);
    if (!record.ok()) return lost(std::move(record).error());
    auto result = read_exit_record(*record);
    return result.ok() ? result : lost(std::move(result).error());
  }

  Result<> stop(int signal, Duration grace) override {
    int64_t ms = std::max<int64_t>(0, std::chrono::ceil<std::chrono::milliseconds>(grace).count());
    return finished(call(Verb::kStop, signal, ms));
  }
  Result<> kill() override {
    Result<> asked = finished(call(Verb::kKill));
    // Without a cgroup only the executor finds what a task has started.
    if (asked.ok() || !cgroup_) return asked;
    // Its death signal takes the task along, and lost() what is left.
    return finished(executor_.signal(SIGKILL));
  }
  Result<> signal(int number) override {
    if (number < 1 || number > 64) return {Code::kInvalid, std::format("{} is not a signal", number)};
    return call(Verb::kSignal, number);
  }

  Result<> pause(MonoTime until) override {
    if (!cgroup_) return {Code::kUnsupported, "it has no cgroup v2, whose freezer would pause it"};
    STEPPE_TRY_VOID(call_until(Verb::kPause, until));
    return wait_until_frozen(*cgroup_, host_->clock(), until);
  }
  Result<> resume() override { return call_until(Verb::kResume, {}); }
  Result<> extend_lease(MonoTime end) override { return call_until(Verb::kLease, end); }
  Result<> write_logs(MonoTime until) override { return call_until(Verb::kWriteLogs, until); }

  Result<drivers::TaskStats> stats() override {
    STEPPE_TRY(bool gone, is_gone());
    if (gone) return has_ended();
    STEPPE_TRY_VOID(know_task());
    return read_stats(*host_, cgroup_ ? &*cgroup_ : nullptr, task_.pid());
  }

  Result<std::unique_ptr<drivers::ExecSession>> exec(drivers::ExecRequest request) override {
    STEPPE_TRY(bool gone, is_gone());
    if (gone) return has_ended();
    STEPPE_TRY_VOID(know_task());
    STEPPE_TRY(std::string bytes, directory_.read(kProfileFile, Bytes{kMaxProfile + frame::kHeaderSize}));
    STEPPE_TRY(Profile profile, Profile::decode(as_bytes(bytes)));
    return open_session(host_, profile, task_, cgroup_ ? &*cgroup_ : nullptr, std::move(request));
  }

  Result<Fd> held_socket() override {
    STEPPE_TRY(bool gone, is_gone());
    if (gone) return has_ended();

    std::lock_guard lock(calling_);
    STEPPE_TRY(Reply reply, ask(Verb::kHeld, 0, 0));
    if (reply.error != 0) return Task::held_socket();  // ENOSYS from the executor of an earlier release
    if (reply.fds.size() != 1) return {Code::kExhausted, "the agent has no descriptor left"};
    return std::move(reply.fds[0]);
  }

  Result<> destroy() override {
    if (executor_.valid()) {
      const bool heard = kill().ok();
      auto gone = executor_.wait(heard ? std::chrono::seconds(6) : std::chrono::seconds(0));
      if (!gone.ok() || !*gone) {
        // Its death signal takes the task along.
        (void)executor_.signal(SIGKILL);
        (void)executor_.wait(std::chrono::seconds(5));
      }
      (void)executor_.reap();
    }
    STEPPE_TRY_VOID(remove_cgroup(*host_, handle_.id));
    return host_->run_dir().remove_tree(handle_.id);
  }

 private:
  // The exit record is complete, or there will never be one.
  Result<bool> is_gone() const {
    if (done_.valid()) return true;
    if (!ended_.valid()) return executor_.ended();
    pollfd one = {ended_.get(), POLLIN, 0};
    return ::poll(&one, 1, 0) > 0;
  }

  // What is known of a task whose executor left no readable record.
  ExitResult lost(Error why) {
    ExitResult out;
    out.code = -1;
    out.at = host_->clock().wall();
    out.error = why.code() == Code::kUnavailable ? "the task's executor died without a record" : why.message();
    // Nobody else ends what it left behind; destroy() waits until that is gone.
    if (host_->cgroup_parent() == nullptr) return out;
    if (auto cgroup = host_->cgroup_parent()->open(handle_.id); cgroup.ok()) (void)cgroup->kill();
    return out;
  }

  Error has_ended() const { return {Code::kNotFound, std::format("task {} has ended", handle_.id)}; }

  Result<> call(Verb verb, int signal = 0, int64_t grace_ms = 0) {
    STEPPE_TRY(bool gone, is_gone());
    if (gone) return has_ended();
    std::lock_guard lock(calling_);
    STEPPE_TRY(Reply reply, ask(verb, signal, grace_ms));
    if (reply.error == ESRCH) return has_ended();
    if (reply.error != 0) return Error::from_errno(reply.error, std::format("signal task {}", handle_.id));
    return {};
  }

  Result<> call_until(Verb verb, MonoTime until) {
    STEPPE_TRY(const bool gone, is_gone());
    if (gone) return has_ended();

    const std::lock_guard lock(calling_);
    STEPPE_TRY(const Reply reply, ask(verb, 0, 0, until));
    switch (reply.error) {
      case 0: return {};
      case ESRCH: return has_ended();
      case ETIMEDOUT: return {Code::kTimeout, "the pause had ended already"};
      case ENOSYS:
      case EOPNOTSUPP: return {Code::kUnsupported, "it was started by an earlier release: restart it"};
      default: return Error::from_errno(reply.error, std::format("ask the executor of task {}", handle_.id));
    }
  }

  // With calling_ held. kNotFound: the executor has ended, or is about to.
  Result<Reply> ask(Verb verb, int signal, int64_t grace_ms, MonoTime until = {}) {
    (void)executor_.signal(SIGCONT);  // one that somebody has stopped could not answer
    for (;;) {
      const bool fresh = !connection_.open();
      if (fresh) {
        auto socket = kernel::connect_packets(directory_.fd(), kSocketFile);
        if (!socket.ok() && socket.error().code() == Code::kUnavailable) return has_ended();
        if (!socket.ok()) return {Code::kTimeout, std::format("task {}: {}", handle_.id, socket.error().message())};
        connection_ = Connection(std::move(*socket), host_->options().answer_limit);
      }
      auto reply = connection_.call(verb, signal, grace_ms, until);
      if (reply.ok() || fresh || reply.error().code() != Code::kNotFound) return reply;
    }
  }

  // The task's first process, where its executor did not answer when we took hold of it.
  Result<> know_task() {
    std::lock_guard lock(calling_);
    if (task_.valid()) return {};
    STEPPE_TRY(Reply reply, ask(Verb::kStatus, 0, 0));
    if (reply.fds.size() != 2) return {Code::kExhausted, std::format("task {}: its executor has no descriptor left", handle_.id)};
    task_ = Process(std::move(reply.fds[1]), reply.task_pid);
    return {};
  }
  // Stopping what has ended is no error.
  static Result<> finished(Result<> result) {
    return !result.ok() && result.error().code() == Code::kNotFound ? Result<>() : result;
  }

  std::shared_ptr<const Host> host_;
  TaskHandle handle_;
  std::vector<std::string> warnings_;
  Beneath directory_;
  std::mutex calling_;
  Connection connection_;  // used with calling_ held
  Process executor_;
  Process task_;  // after know_task()
  std::optional<Cgroup> cgroup_;
  Fd done_;   // after recovery of what had ended
  Fd ended_;  // the executor's word that its record is complete
};

// Where NAME0, NAME1, ... go on, and what older files are too many. Names that only look like ours count as well: the
// executor clears what it cannot trust.
uint32_t next_log_index(const Beneath& logs, const std::vector<kernel::DirectoryEntry>& entries, const std::string& prefix, int64_t max_files) {
  std::vector<uint32_t> found;
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!entry.name.starts_with(prefix)) continue;
    auto number = parse_uint(std::string_view(entry.name).substr(prefix.size()));
    if (number.ok() && *number < 1'000'000'000 && std::to_string(*number).size() == entry.name.size() - prefix.size()) {
      found.push_back(static_cast<uint32_t>(*number));
    }
  }
  if (found.empty()) return 0;
  std::ranges::sort(found);
  for (uint32_t index : found) {
    if (static_cast<int64_t>(index) + max_files <= static_cast<int64_t>(found.back())) (void)logs.remove_tree(prefix + std::to_string(index));
  }
  return found.back();
}

Result<> prepare_logs(const Host& host, Launch& launch) {
  const TaskConfig& config = *launch.config;
  if (config.logs.disabled || !config.log_dir.valid()) return {};
  isolate::PlanHead& head = launch.plan.head;
  if (config.task.empty() || config.task.size() > 180 || config.task.find('/') != std::string::npos) {
    return {Code::kInvalid, std::format("task name \"{}\" cannot name a log file", config.task)};
  }
  STEPPE_TRY(Fd directory, config.log_dir.duplicate());
  Beneath logs(std::move(directory), "the log directory");
  int64_t max_files = std::clamp<int64_t>(config.logs.max_files, 1, 10'000);
  STEPPE_TRY(auto entries, logs.list(""));
  const char* streams[] = {"stdout", "stderr"};
  for (int i = 0; i < 2; ++i) {
    std::string prefix = std::format("{}.{}.", config.task, streams[i]);
    head.log_index[i] = next_log_index(logs, entries, prefix, max_files);
    head.log_name[i] = launch.plan.text(prefix);
  }
  head.log_max_files = static_cast<uint32_t>(max_files);
  head.log_max_size = std::max<uint64_t>(config.logs.max_file_size.count, 1024);
  head.log_write_interval_ns = host.options().log_write_interval.count();
  head.log_dir_fd = config.log_dir.get();
  launch.plan.inherit(config.log_dir.get());
  return {};
}

// Gives the plan the task's private/, which stays open until the executor has it. A task without one runs all the same.
Result<Fd> prepare_log_times(Launch& launch) {
  if (launch.plan.head.log_dir_fd < 0) return Fd();
  STEPPE_TRY(Fd task_dir, launch.config->task_dir.duplicate());
  STEPPE_TRY(Fd directory, Beneath(std::move(task_dir), "the task's directory").open_directory("private"));

  launch.plan.head.times_dir_fd = directory.get();
  launch.plan.inherit(directory.get());
  return directory;
}

Result<> prepare_cgroup(const Host& host, Launch& launch, std::optional<Cgroup>& cgroup) {
  if (host.cgroup_parent() == nullptr) {
    if (launch.limits == Limits::kAll) launch.warnings.push_back(host.limits_missing());
    return {};
  }
  // A cgroup of that name can only be left from an attempt that recovery has declared dead.
  STEPPE_TRY_VOID(remove_cgroup(host, launch.config->id));
  STEPPE_TRY(cgroup, host.cgroup_parent()->make(launch.config->id));
  if (launch.limits != Limits::kNone) {
    for (const auto& [file, value] : cgroup_settings(host, launch.config->resources, launch.limits, launch.oom_group)) {
      STEPPE_TRY_VOID(cgroup->write(file, value).wrap("limit the task"));
    }
  }
  if (launch.limits == Limits::kAll) {
    if (!host.limits_missing().empty()) launch.warnings.push_back(host.limits_missing());
  }
  for (const auto& prepare : launch.prepare_cgroup) STEPPE_TRY_VOID(prepare(*cgroup));
  launch.plan.head.cgroup_fd = cgroup->fd();
  launch.plan.inherit(cgroup->fd());
  return {};
}

Result<std::unique_ptr<Task>> start_in(const std::shared_ptr<const Host>& host, Launch& launch) {
  const TaskConfig& config = *launch.config;
  STEPPE_TRY_VOID(host->run_dir().make_directories(config.id, 0700));
  STEPPE_TRY(Beneath directory, host->run_dir().sub(config.id));
  STEPPE_TRY(Fd record, directory.open(kRecordFile, O_RDWR | O_CREAT | O_EXCL, 0600));
  // Room for the result is taken now, as a disk that is full by then would lose it. Where that cannot be done, it is not.
  if (::fallocate(record.get(), FALLOC_FL_KEEP_SIZE, 0, kMaxRecord) != 0 && errno == ENOSPC) {
    return Error::from_errno(ENOSPC, "take room for the exit record");
  }
  STEPPE_TRY_VOID(directory.write(kProfileFile, as_bytes(launch.profile.encode()), 0600));
  STEPPE_TRY(Fd listener, kernel::listen_packets(directory.fd(), kSocketFile));
  STEPPE_TRY_VOID(prepare_logs(*host, launch));
  const Result<Fd> times_dir = prepare_log_times(launch);
  std::optional<Cgroup> cgroup;
  STEPPE_TRY_VOID(prepare_cgroup(*host, launch, cgroup));
  isolate::PlanHead& head = launch.plan.head;
  head.null_fd = host->dev_null();
  head.listen_fd = listener.get();
  head.record_fd = record.get();
  head.lease_end_ns = config.lease_end ? config.lease_end->ns : 0;
  head.sync_record = host->options().sync_records ? 1 : 0;
  for (int fd : {host->dev_null(), listener.get(), record.get()}) launch.plan.inherit(fd);
  if (config.container && config.container->held_socket) {
    head.held_fd = config.container->held_socket->get();
    launch.plan.inherit(head.held_fd);
  }
  std::string title = std::format("steppe-executor: {} {}", config.alloc_id.substr(0, 8), config.task);
  bool standby = launch.standby != nullptr && launch.preparation == launch.standby->preparation();
  if (launch.preparation && !standby) launch.preparation->add_to(launch.plan);
  STEPPE_TRY(Started started, standby ? launch.standby->launch(launch.plan, title, host->options().start_limit)
                                      : spawn_executor(host->program(), launch.plan, title, host->options().start_limit));
  TaskHandle handle;
  handle.driver = launch.driver;
  handle.id = config.id;
  handle.run_dir = std::format("{}/{}", host->run_dir_path(), config.id);
  handle.cgroup = cgroup ? cgroup->path() : "";
  handle.executor_pid = started.executor.pid();
  handle.task_pid = started.task.pid();
  handle.started_at = host->clock().wall();
  handle.data = host->boot_id();
  auto stored = directory.write(kHandleFile, as_bytes(handle.encode()), 0600);
  auto task = std::make_unique<ExecutorTask>(host, std::move(handle), std::move(launch.warnings), std::move(directory));
  task->running(std::move(started));
  if (!stored.ok()) {
    (void)task->destroy();
    return std::move(stored).error();
  }
  return std::unique_ptr<Task>(std::move(task));
}

}  // namespace

Result<std::unique_ptr<Task>> start(std::shared_ptr<const Host> host, Launch launch) {
  const std::string& id = launch.config->id;
  if (!id_fits(id)) return {Code::kInvalid, std::format("task id \"{}\" is not [A-Za-z0-9._-]{{1,120}}", id)};
  if (host->run_dir().stat(id).ok()) {
    return {Code::kExists, std::format("task {} was started before: recover it, or destroy it, first", id)};
  }
  auto task = start_in(host, launch);
  if (task.ok()) return task;
  (void)remove_cgroup(*host, id);
  (void)host->run_dir().remove_tree(id);
  return std::move(task).error().wrap(std::format("start task {}", launch.config->task));
}

namespace {

bool has_record(const Beneath& directory) {
  auto record = directory.open(kRecordFile, O_RDONLY);
  return record.ok() && read_exit_record(*record).ok();
}

std::optional<Started> ask_who(const Host& host, Fd socket) {
  Connection connection(std::move(socket), host.options().answer_limit);
  auto reply = connection.call(Verb::kStatus);
  if (!reply.ok() || reply->fds.size() != 2) return std::nullopt;
  return Started{std::move(connection), Process(std::move(reply->fds[0]), reply->executor_pid),
                 Process(std::move(reply->fds[1]), reply->task_pid), {}};
}

// Whether the process, which `proc` shows, runs the executor's program and holds the exit record open. Nobody but the
// attempt's own executor does both, and until the task runs its child.
bool holds_record(const Beneath& proc, const std::string& pid, const kernel::FileInfo& record) {
  char program[64];
  const ssize_t n = ::readlinkat(proc.fd(), (pid + "/exe").c_str(), program, sizeof program);
  if (n <= 0 || !std::string_view(program, static_cast<size_t>(n)).starts_with(std::format("/memfd:{} ", kProgramName))) return false;
  auto open_files = proc.list(pid + "/fd");
  return open_files.ok() && std::ranges::any_of(*open_files, [&](const kernel::DirectoryEntry& entry) {
    struct stat st;
    return ::fstatat(proc.fd(), std::format("{}/fd/{}", pid, entry.name).c_str(), &st, 0) == 0 && st.st_dev == record.device && st.st_ino == record.inode;
  });
}

Result<std::vector<Process>> find_holders(const Beneath& directory) {
  STEPPE_TRY(const kernel::FileInfo record, directory.stat(kRecordFile));
  STEPPE_TRY(const Beneath proc, Beneath::at("/proc"));
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, proc.list(""));
  std::vector<Process> out;
  for (const kernel::DirectoryEntry& entry : entries) {
    const auto pid = parse_uint(entry.name);
    if (!pid.ok()) continue;
    auto process = Process::open(static_cast<int>(*pid));
    // Opened before we look and alive after it: what we saw was this one.
    if (process.ok() && holds_record(proc, entry.name, record) && !process->ended().value_or(true)) out.push_back(std::move(*process));
  }
  return out;
}

// For an executor that does not answer and that nobody has noted, as its agent died while it started: it gets the time that
// start() would have given it, and then the same end. Absent: it has ended.
Result<std::optional<Started>> await_or_end(const Host& host, const Beneath& directory) {
  STEPPE_TRY(const std::vector<Process> holders, find_holders(directory));
  if (holders.empty()) return {Code::kTimeout, "its executor lives and does not answer"};
  for (const Process& holder : holders) (void)holder.signal(SIGCONT);
  const HostOptions& options = host.options();
  for (Duration passed{}; passed < options.start_limit; passed += options.answer_limit) {
    auto socket = kernel::connect_packets(directory.fd(), kSocketFile);
    if (!socket.ok()) {  // as many wait for it as it takes, or it has ended
      (void)holders.front().wait(options.answer_limit);
    } else if (auto found = ask_who(host, std::move(*socket))) {
      return found;
    }
  }
  for (const Process& holder : holders) (void)holder.signal(SIGKILL);
  for (const Process& holder : holders) {
    if (!holder.wait(std::chrono::seconds(5)).value_or(false)) return {Code::kTimeout, "its executor does not answer and cannot be ended"};
  }
  return std::optional<Started>();
}

// The executor of a task that an earlier agent started; absent once it has ended. One that lives and does not answer, as
// on a machine that is far too busy, is known by its number on record; connection and task are missing then.
Result<std::optional<Started>> find_executor(const Host& host, const Beneath& directory, int recorded_pid) {
  // Opened before we see that it lives: what lives then has had its number all the time.
  auto recorded = Process::open(recorded_pid);
  auto socket = kernel::connect_packets(directory.fd(), kSocketFile);
  const Code code = socket.ok() ? Code::kTimeout : socket.error().code();
  if (code == Code::kUnavailable || code == Code::kNotFound) return std::optional<Started>();
  if (code != Code::kTimeout) return std::move(socket).error();
  if (recorded.ok()) (void)recorded->signal(SIGCONT);  // one that somebody has stopped could not answer
  if (socket.ok()) {
    if (auto found = ask_who(host, std::move(*socket))) return found;
  }
  if (has_record(directory)) return std::optional<Started>();  // it is on its way out
  if (!recorded.ok()) return await_or_end(host, directory);
  return Started{{}, std::move(*recorded), {}, {}};
}

}  // namespace

Result<std::unique_ptr<Task>> recover_attempt(std::shared_ptr<const Host> host, std::string_view driver, std::string_view id) {
  if (!id_fits(id)) return {Code::kInvalid, std::format("task id \"{}\" is not [A-Za-z0-9._-]{{1,120}}", id)};
  auto directory = host->run_dir().sub(id);
  if (!directory.ok()) return std::move(directory).error().wrap(std::format("recover task {}", id));
  TaskHandle handle;
  auto bytes = directory->read(kHandleFile, Bytes::kib(64));
  auto stored = bytes.ok() ? TaskHandle::decode(as_bytes(*bytes)) : Result<TaskHandle>(std::move(bytes).error());
  if (stored.ok()) {
    handle = std::move(*stored);
  } else {
    // The agent died between the executor's start and its own note of it; all of this can be told anew.
    handle.driver = driver;
    handle.id = id;
    handle.run_dir = std::format("{}/{}", host->run_dir_path(), id);
    if (host->cgroup_parent() != nullptr) handle.cgroup = std::format("{}/{}", host->cgroup_parent()->path(), id);
    handle.data = host->boot_id();
  }
  if (!driver.empty() && handle.driver != driver) return {Code::kInvalid, std::format("task {} belongs to driver {}, not {}", id, handle.driver, driver)};
  auto executor = find_executor(*host, *directory, handle.executor_pid);
  if (!executor.ok()) return std::move(executor).error().wrap(std::format("recover task {}", id));
  if (*executor) {
    handle.executor_pid = (*executor)->executor.pid();
    if ((*executor)->task.valid()) handle.task_pid = (*executor)->task.pid();
    auto task = std::make_unique<ExecutorTask>(host, std::move(handle), std::vector<std::string>(), std::move(*directory));
    task->running(*std::move(*executor));
    return std::unique_ptr<Task>(std::move(task));
  }
  // A machine that goes down tells every task to end, and batch jobs that do so well: that is no result of theirs.
  const bool other_boot = stored.ok() && handle.data != host->boot_id();
  if (other_boot || (!stored.ok() && !has_record(*directory))) {
    STEPPE_TRY_VOID(remove_cgroup(*host, std::string(id)));
    STEPPE_TRY_VOID(host->run_dir().remove_tree(id));
    return {Code::kNotFound, std::format("task {} is not running and left no result", id)};
  }
  auto task = std::make_unique<ExecutorTask>(host, std::move(handle), std::vector<std::string>(), std::move(*directory));
  STEPPE_TRY_VOID(task->ended());
  return std::unique_ptr<Task>(std::move(task));
}

Result<std::vector<std::string>> attempts(const Host& host) {
  STEPPE_TRY(std::vector<kernel::DirectoryEntry> entries, host.run_dir().list(""));
  std::vector<std::string> out;
  for (kernel::DirectoryEntry& entry : entries) {
    if (entry.type == kernel::FileType::kDirectory && id_fits(entry.name)) out.push_back(std::move(entry.name));
  }
  return out;
}

Result<std::unique_ptr<Task>> recover(std::shared_ptr<const Host> host, std::string_view driver, const TaskHandle& handle) {
  return recover_attempt(std::move(host), driver, handle.id);
}

}  // namespace steppe::executor
