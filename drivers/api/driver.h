#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/config_value.h"
#include "drivers/api/container.h"
#include "drivers/api/task_handle.h"
#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

// The contract between the client and what runs tasks.
//
// Threads: a Driver may be called from several pool threads at once, for different tasks. A Task may be called from any
// thread, also while another call of it runs; destroy() is its last. Calls marked (blocks) make system calls that may take
// milliseconds, or seconds where a disk is slow, or for ever where a share hangs, and
// belong on another thread (io::HangGuard); the others return at once and are fit for a loop
// thread.
//
// Life: the task outlives the Task object, the Driver and the agent. Destroying a Task object lets go of it and
// changes nothing; only stop(), kill() and destroy() act. The next agent finds the task by recover(), which comes
// before start() for every task that the client's state knows.

namespace steppe::drivers {

enum class Health : uint8_t { kUndetected, kUnhealthy, kHealthy };

struct Fingerprint {
  Health health = Health::kUndetected;
  std::string description;                                   // "Healthy", or why not
  std::map<std::string, std::string, std::less<>> attributes;  // "driver.exec" -> "1", ...
};

enum class Isolation : uint8_t { kNone, kChroot, kImage };

struct Capabilities {
  Isolation isolation = Isolation::kNone;
  bool send_signals = true;
  bool exec = true;
  bool mounts = false;               // honours TaskConfig::mounts
  bool devices = false;              // honours TaskConfig::devices
  bool network_namespace = false;    // honours TaskConfig::network_namespace
  bool enforces_resources = false;   // false on a host whose controllers are on cgroup v1
};

struct Resources {
  int64_t cpu_mhz = 0;                      // job's `cpu`, or the share of its cores; becomes cpu.weight
  std::string cores;                        // cpuset list "0-1,4"; empty: no pinning
  std::string memory_nodes;                 // cpuset list of NUMA nodes; empty: the nearest that has room
  Bytes memory;                             // job's `memory`; 0: no limit
  Bytes memory_max;                         // job's `memory_max`; 0: same as memory
  bool memory_unlimited = false;            // memory_max = -1: `memory` is what others cannot take, and no limit
  int64_t pids_max = 8192;                  // processes and threads; 0: no limit
  int64_t io_weight = 0;                    // 1..10000; 0: kernel's default
  std::optional<int64_t> cpu_quota_percent;  // hard ceiling, 100 = one CPU; absent: none
  int64_t cpu_period_us = 100'000;           // of that ceiling
};

struct LogConfig {
  int64_t max_files = 10;
  Bytes max_file_size = Bytes::mib(10);
  bool disabled = false;  // stdout and stderr go to /dev/null
};

// What the task sees under `destination`. The source is what the descriptor refers to, whatever its path means later.
struct Mount {
  kernel::Fd source;        // O_PATH of a directory or file
  std::string destination;  // absolute inside the task
  bool read_only = false;
  // Of mounts that are made below it later.
  enum class Propagation : uint8_t { kPrivate, kHostToTask, kBoth } propagation = Propagation::kPrivate;
  bool adopt = false;       // while it is empty and root's, it becomes the task's user's
};

// A device node of the host that the task may open.
struct DeviceNode {
  std::string host_path;    // /dev/...
  std::string task_path;    // /dev/... inside
  bool read = true, write = true, make_node = false;
};

struct RlimitSetting {
  int resource = 0;  // RLIMIT_NOFILE, ...
  uint64_t soft = 0, hard = 0;
};

// All that a driver needs to start one task. The client made the directories, interpolated every string and opened the
// descriptors (O_PATH|O_DIRECTORY|O_CLOEXEC, reached beneath the alloc directory). Movable only.
struct TaskConfig {
  std::string id;          // unique per start attempt on this node, [A-Za-z0-9._-]{1,120}: "<alloc id>.<task>.<attempt>"
  std::string alloc_id;
  std::string job_id, group, task;   // names: for process titles and logs only
  std::vector<std::string> env;      // "KEY=value": what the job says and the client adds. Wins over all else
  // Of the agent's own environment. USER, LOGNAME and HOME of the account that the task runs as win over it.
  std::vector<std::string> host_env;
  std::string user;                  // "", "name", "uid", "name:group", "uid:gid"; "": the driver's default
  ConfigMap config;                  // job > group > task > config
  Resources resources;
  LogConfig logs;

  // ALLOC/TASK, with local/ secrets/ tmp/ in it, and ALLOC/alloc. raw_exec uses the paths, exec the descriptors.
  kernel::Fd task_dir, alloc_dir, log_dir;     // log_dir: ALLOC/alloc/logs, gets TASK.stdout.N and TASK.stderr.N
  kernel::Fd local_dir, secrets_dir, tmp_dir;  // may be invalid: then beneath task_dir by their names
  std::string task_dir_path, alloc_dir_path;   // on the host

  std::vector<Mount> mounts;
  std::vector<DeviceNode> devices;
  std::vector<RlimitSetting> rlimits;
  std::optional<kernel::Fd> network_namespace;  // an nsfs descriptor; absent: the host's
  std::optional<Container> container;           // for drivers that run images
  std::optional<MonoTime> lease_end;            // the task is killed then, unless Task::extend_lease() comes first
};

// For Task::stop() of a container: the signal that its image asks for.
inline constexpr int kImageStopSignal = -1;

// The numbers of `alloc status -stats`. Absent: the kernel does not tell (no controller).
struct TaskStats {
  WallTime at;
  std::vector<int> pids;
  std::optional<Bytes> memory_rss, memory_cache, memory_swap, memory_usage, memory_max_usage;
  std::optional<uint64_t> cpu_user_ns, cpu_system_ns, cpu_total_ns, throttled_periods, throttled_ns;
};

struct ExitResult {
  int code = 0;      // exit status; 128 + signal for a signal, as shells say it
  int signal = 0;    // 0: left by itself
  bool oom_killed = false;
  WallTime at;
  std::string error;  // not empty when the true result is unknown ("executor died without a record")
  bool lease_ended = false;  // it was killed at TaskConfig::lease_end
  bool success() const { return code == 0 && signal == 0 && error.empty(); }
};

struct ExecRequest {
  std::vector<std::string> argv;
  std::vector<std::string> env;  // empty: the task's own
  bool tty = false;
  uint16_t rows = 24, columns = 80;  // with tty
  // "KEY=value" that the task was given as far as the client knows: stands in for what the task has written over.
  std::vector<std::string> known_env;

  std::string user = {};  // by the task's own /etc, as TaskConfig::user; empty: the task's user
  // For containers: the unpacked layers of an image that becomes the command's root. It has the task's root at /task.
  std::optional<std::vector<std::string>> tool_layers = {};
  std::vector<std::string> tool_env = {};            // of that image
  std::shared_ptr<const kernel::Fd> tool_root = {};  // the detached mount that the driver makes of the layers
  // For isolated tasks: `argv` names a program of the host, which begins with enter_task() (task_entry.h).
  bool host_program = false;
};

// One command inside a running task. Without a tty the three descriptors are pipes; with one, `terminal` is the master
// end (TIOCSWINSZ resizes) and the three are invalid. All are non-blocking and ours.
class ExecSession {
 public:
  virtual ~ExecSession() = default;  // kills the command if it still runs
  virtual int terminal() const = 0;
  virtual int stdin_fd() const = 0;
  virtual int stdout_fd() const = 0;
  virtual int stderr_fd() const = 0;
  virtual void close_stdin() = 0;
  virtual int wait_fd() const = 0;                  // readable when the command has ended
  virtual Result<ExitResult> reap() = 0;            // after wait_fd is readable
  virtual Result<> signal(int number) = 0;
  virtual Result<> resize(uint16_t rows, uint16_t columns) = 0;
};

class Task {
 public:
  virtual ~Task() = default;

  // What the client stores so that the next agent can recover(). Constant over the task's life.
  virtual const TaskHandle& handle() const = 0;
  // True when start() could not honour something, for a task event: "no cgroup v2 controllers: runs without limits".
  virtual const std::vector<std::string>& warnings() const = 0;
  // The one of warnings() that describes the host, and so explains no failure of this task. Empty if there is none.
  virtual std::string host_notice() const { return {}; }

  // A descriptor that becomes readable (poll, epoll) once the task has ended and its exit result is durable. Owned by
  // the Task, valid until it is destroyed; do not read from it.
  virtual int wait_fd() const = 0;
  // The exit result. kUnavailable while the task runs. May be repeated, also after recover().
  virtual Result<ExitResult> reap() = 0;

  // Sends `signal`, and after `grace` kills everything in the task. Does not wait for the end; the executor keeps the
  // deadline, also when the agent dies. A second stop() with a shorter grace shortens it. Fine on an ended task.
  virtual Result<> stop(int signal, Duration grace) = 0;  // (blocks)
  // Kills everything in the task now.
  virtual Result<> kill() = 0;  // (blocks)
  // kNotFound once it has ended.
  virtual Result<> signal(int number) = 0;  // (blocks)

  // Returns when no process of the task runs. They go on at resume(), and at `until` whatever becomes of the agent.
  // kUnsupported: the task has no cgroup, or an executor of an earlier release. kTimeout: it was not paused by `until`.
  virtual Result<> pause(MonoTime /*until*/) { return {Code::kUnsupported, "its driver cannot pause it"}; }  // (blocks)
  // kTimeout: the pause had ended already.
  virtual Result<> resume() { return {}; }  // (blocks)
  // Moves TaskConfig::lease_end. kUnsupported: the task was started without a lease.
  virtual Result<> extend_lease(MonoTime /*end*/) { return {Code::kUnsupported, "its driver keeps no lease"}; }  // (blocks)

  // Writes the output that waits in memory to the log files, and holds none back before `until`.
  virtual Result<> write_logs(MonoTime /*until*/) { return {}; }  // (blocks)

  virtual Result<TaskStats> stats() = 0;                                     // (blocks)
  virtual Result<std::unique_ptr<ExecSession>> exec(ExecRequest request) = 0;  // (blocks)
  // Container::held_socket, also after recover(). kNotFound: the task has none, or has ended.
  virtual Result<kernel::Fd> held_socket() { return {Code::kNotFound, "the task has no socket"}; }  // (blocks)

  // Kills what is left and removes what the driver made: executor, cgroup, run directory. Never the alloc's files.
  // After it the handle recovers to kNotFound. May be repeated.
  virtual Result<> destroy() = 0;  // (blocks)
};

class Driver {
 public:
  virtual ~Driver() = default;

  virtual std::string_view name() const = 0;
  virtual Capabilities capabilities() const = 0;
  // What the node says about this driver: "driver.<name>" = "1" and its details.
  virtual Fingerprint fingerprint() = 0;  // (blocks)

  // Pure check of a `config` block as written (strings may still hold ${...}). The error names the key.
  virtual Result<> validate(const ConfigMap& config) const = 0;

  // For drivers that run images: validate() of a block whose strings are final, and what the block says.
  virtual Result<std::shared_ptr<const ContainerConfig>> parse_container(const ConfigMap&) const {
    return Error(Code::kUnsupported, "the driver runs no images");
  }

  // Gets ready what the next start() can use, if it is not. Called while nothing starts. After an error the next start()
  // takes a little longer.
  virtual Result<> prepare() { return {}; }  // (blocks, a ms)

  // Starts the task. On success its process has passed execve and its run directory and executor exist. On error
  // nothing is left behind. An error with code kUnavailable, kIo or kExhausted may be retried; others will not change.
  virtual Result<std::unique_ptr<Task>> start(TaskConfig config) = 0;  // (blocks, a few ms)

  // Takes hold again of a task that this or an earlier agent started; also of one that ended meanwhile, whose reap()
  // then gives the result. kNotFound: nothing of it is left (never started, destroyed, or the machine restarted).
  virtual Result<std::unique_ptr<Task>> recover(const TaskHandle& handle) = 0;  // (blocks)

  // The same for an attempt whose handle was never stored, because the agent died inside start(). Asked before each
  // start() of an attempt that might have been begun. kNotFound: safe to start.
  virtual Result<std::unique_ptr<Task>> recover_attempt(std::string_view id) = 0;  // (blocks)

  // The ids of all attempts of which something may be left here, sorted. Drivers that share a place name each other's as
  // well: recover_attempt() of those is kInvalid.
  virtual Result<std::vector<std::string>> attempts() { return std::vector<std::string>(); }  // (blocks)
};

}  // namespace steppe::drivers
