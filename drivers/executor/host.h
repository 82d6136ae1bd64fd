#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "drivers/api/driver.h"
#include "drivers/executor/connection.h"
#include "drivers/executor/spawn.h"
#include "drivers/isolate/identity.h"
#include "drivers/isolate/plan_builder.h"
#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/cgroup.h"
#include "init/sys/kernel/process.h"

namespace steppe::executor {

inline constexpr const char* kProgramName = "steppe-executor";  // of its sealed memory, by which /proc shows it

struct HostOptions {
  std::string run_dir;                  // made 0700; on tmpfs best: handles do not survive the machine
  std::string program;                  // path of steppe-executor; empty: tasks are only recovered
  std::string cgroup_parent = "steppe.slice";  // below the cgroup v2 mount; empty: no cgroups
  bool sync_records = true;             // fsync each exit record
  Duration answer_limit = Connection::kAnswerLimit;  // of a recovered task's executor
  Duration start_limit = std::chrono::seconds(30);   // until an executor has said that its task runs
  Duration log_write_interval{};  // a task's sparse output waits in its executor's memory for up to this long
};

// What the drivers of one agent share: the run directory, the executor program in sealed memory (a task that could
// write to what we execute would own the host, CVE-2019-5736), /dev/null, the parent cgroup. Immutable; thread-safe.
class Host {
 public:
  static Result<std::shared_ptr<const Host>> open(HostOptions options, const Clock& clock);

  const kernel::Beneath& run_dir() const { return *run_dir_; }
  const std::string& run_dir_path() const { return options_.run_dir; }
  const HostOptions& options() const { return options_; }
  int program() const { return program_.get(); }
  int dev_null() const { return dev_null_.get(); }
  const Clock& clock() const { return clock_; }
  const std::string& boot_id() const { return boot_id_; }
  // Whether the kernel spares the agent when memory runs out, as a service manager asked it to. What it starts is born with
  // the same value and must give it up, or nothing could end a task that eats the machine's memory.
  bool spared_from_oom() const { return spared_from_oom_; }

  // The cgroup in which each task gets a child; absent without cgroup v2.
  const kernel::Cgroup* cgroup_parent() const { return cgroup_parent_ ? &*cgroup_parent_ : nullptr; }
  // True when `controller` is enabled for tasks.
  bool has_controller(std::string_view controller) const { return controllers_.contains(controller); }
  // Why tasks run without limits; empty: they do not.
  const std::string& limits_missing() const { return limits_missing_; }

 private:
  Host(HostOptions options, const Clock& clock) : options_(std::move(options)), clock_(clock) {}
  void open_cgroups();

  HostOptions options_;
  const Clock& clock_;
  std::optional<kernel::Beneath> run_dir_;
  kernel::Fd program_, dev_null_;
  std::string boot_id_;
  bool spared_from_oom_ = false;
  std::optional<kernel::Cgroup> cgroup_parent_;
  std::set<std::string, std::less<>> controllers_;
  std::string limits_missing_;
};

// How commands enter a running task (alloc exec): stored beside the task's record, so that later agents can as well.
inline constexpr uint32_t kMaxProfile = 1u << 20;
struct Profile {
  bool isolated = false;                // joins the task's namespaces
  uint64_t namespaces = 0;              // CLONE_NEW* of the task
  uint32_t uid = 0, gid = 0;
  std::vector<uint32_t> groups;
  uint64_t bounding = 0, ambient = 0;
  bool filter = false, no_new_privileges = false, change_identity = false;
  std::string work_dir;
  std::vector<std::string> env_names;   // of the variables that the task was given; values are not for a disk
  std::vector<std::string> added_env;   // "HOME=/var/www": what it has of neither the job nor the host
  std::string device_cgroup = {};       // the directory of its device policy on cgroup v1; empty: none there
  bool may_ping = false;                // isolate::allow_ping() applies, and `bounding` lacks what that adds
  void set_env(const std::vector<std::string>& whole, const drivers::TaskConfig& config);
  std::string encode() const;
  static Result<Profile> decode(ByteView bytes);
};

// To what of its resources a task's cgroup holds it.
enum class Limits : uint8_t {
  kNone,
  kMemoryAndCpu,  // what Nomad's raw_exec has: it may swap, and the kernel picks whom it ends
  kAll,
};

// One start, as a driver composed it.
struct Launch {
  std::string driver;
  const drivers::TaskConfig* config = nullptr;
  isolate::PlanBuilder plan;            // steps, command, clone flags, kill mode; the rest is filled in by start()
  std::optional<Preparation> preparation;  // what the executor does first
  StandbySlot* standby = nullptr;       // used when its preparation is the same
  std::vector<kernel::Fd> keep;         // open until the task runs
  Profile profile;
  std::vector<std::string> warnings;
  Limits limits = Limits::kAll;
  bool oom_group = true;
  std::vector<std::function<Result<>(const kernel::Cgroup&)>> prepare_cgroup = {};  // before the task is born into it

  // The executor gets the descriptor, and keeps it open until the task has ended.
  void hand_over(kernel::Fd fd) {
    plan.inherit(fd.get());
    keep.push_back(std::move(fd));
  }
};

// Runs the plan under a new executor; see drivers::Driver::start for the promises.
Result<std::unique_ptr<drivers::Task>> start(std::shared_ptr<const Host> host, Launch launch);
// See drivers::Driver::recover and recover_attempt. An empty `driver` takes the task of any.
Result<std::unique_ptr<drivers::Task>> recover(std::shared_ptr<const Host> host, std::string_view driver, const drivers::TaskHandle& handle);
Result<std::unique_ptr<drivers::Task>> recover_attempt(std::shared_ptr<const Host> host, std::string_view driver, std::string_view id);
Result<std::vector<std::string>> attempts(const Host& host);

}  // namespace steppe::executor
