#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/context/client_context.h"
#include "agent/client/context/node_volumes.h"
#include "agent/client/context/task_env.h"
#include "agent/client/lifecycle/task_machine.h"
#include "agent/client/task/file_owner.h"
#include "agent/client/templates/template_variables.h"
#include "drivers/api/driver.h"
#include "init/base/secret.h"
#include "init/io/scope.h"

namespace steppe::schema {
class Allocation;
class ChangeScript;
class SidecarRoutes;
class Task;
class Template;
class WorkloadIdentity;
}

namespace steppe::client {

class Lookups;

// What a task may ask of the alloc it belongs to.
class TaskOwner {
 public:
  virtual ~TaskOwner() = default;
  virtual const schema::Allocation& alloc() const = 0;
  virtual const AllocDir& directory() const = 0;
  virtual void task_changed() = 0;  // called from the loop, never inside a call of the owner
};

// The shell around one TaskMachine: carries out its effects with hooks, driver, timers and store, and feeds back what
// came of them. Loop thread. Its coroutines live in the owner's scope: the owner joins that before it destroys this.
class TaskRunner {
 public:
  TaskRunner(ClientContext& context, TaskOwner& owner, io::Scope& scope, const schema::Task& task);
  ~TaskRunner();

  const std::string& name() const { return name_; }
  const TaskSnapshot& snapshot() const { return machine_.snapshot(); }
  const TaskMachine& machine() const { return machine_; }
  bool ever_started() const { return machine_.snapshot().started_at.unix_ns != 0; }
  // When its first attempt was started, by a clock that nobody sets; 0: never.
  MonoTime begun() const { return begun_; }

  // Takes over what a former agent left. Blocks on the pool; before any other call. A guessed record was not in the store:
  // the driver is asked which attempt was the last.
  enum class Record : uint8_t { kStored, kGuessed };
  io::Task<void> restore(StoredTask stored, Record record);

  void open_gate();
  void kill(TaskEvent why, TaskMachine::KillMode mode, TaskMachine::KillMeaning meaning);
  void restart(std::string reason);
  void restart_unhealthy(std::string reason);  // it counts against the restart policy
  void revive();
  void record(TaskEvent event);
  // What lay in its secrets is gone: it is made again before the next attempt.
  void secrets_dropped() { secrets_lost_ = true; }
  // A changed job: restart policy, kill timeout and the like apply from now on.
  void update(const schema::Task& task);

  // kUnavailable when the task does not run.
  io::Task<Result<>> signal(int number, std::string name, std::string why = "User requested");
  io::Task<Result<drivers::TaskStats>> stats();
  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(drivers::ExecRequest request);
  bool isolated() const;  // whether the driver contains what runs in it
  TaskEnv environment() const;

  // Lets go of the driver's task without ending it: the agent leaves.
  void detach();
  // A restart, of which the machine's next start makes the second half (ClientContext::machine_ends is set). Returns when nothing of the task runs,
  // or at the deadline.
  io::Task<void> end_with_machine(io::Deadline deadline);
  // Destroys what the driver still holds; for an alloc that vanishes.
  io::Task<void> release();

 private:
  void apply(TaskEffects effects);
  void carry_out(const TaskEffect& effect);
  void persist();
  bool started() const;  // the driver has the task, or is about to
  Moment now() const;
  std::string attempt_id() const;

  io::Task<void> prepare();
  io::Task<void> start();
  io::Task<void> watch_exit(uint64_t attempt);
  io::Task<void> stop(int signal, Duration grace);
  io::Task<void> kill_now();
  io::Task<Result<std::unique_ptr<drivers::Task>>> find_attempt(std::string id, bool ended_before);
  io::Task<void> release_ended();
  io::Task<void> run_timer(uint64_t serial, Duration delay);

  struct HookFailure {
    TaskEvent event;
    bool recoverable = false;
  };
  using HookResult = std::optional<HookFailure>;
  io::Task<HookResult> run_hooks();
  HookResult validate() const;
  io::Task<HookResult> write_dispatch_payload();
  io::Task<HookResult> fetch_artifacts();

  std::function<Result<std::string>(const std::string& path)> task_files(const kernel::Beneath& root) const;

  // Where a destination of the job file lies: a directory of the alloc and a path beneath it. ${NOMAD_ALLOC_DIR} and its
  // like are the task's names for them (/secrets in a root of its own); the directories are the host's.
  struct Place {
    std::string directory;
    std::string path;
  };
  Place place(std::string_view destination) const;
  Result<drivers::TaskConfig> driver_config() const;
  TaskPaths task_paths() const;

  // task_container.cc
  bool is_container() const;
  io::Task<HookResult> attach_network();
  io::Task<HookResult> prepare_container();
  EnvMap hook_env() const;
  Result<> add_container(drivers::TaskConfig& config) const;

  // task_devices.cc
  io::Task<HookResult> await_devices();
  void add_device_variables(EnvMap& variables) const;
  Result<> add_devices(drivers::TaskConfig& config) const;

  // task_identities.cc
  io::Task<HookResult> hand_out_identities();
  io::Task<Result<>> sign(std::vector<schema::WorkloadIdentity> identities, std::stop_token stop);
  io::Task<Result<>> write_token(schema::WorkloadIdentity identity);
  void recall_identities();
  io::Task<void> sign_recalled(std::stop_token stop);
  io::Task<void> renew_identities(std::stop_token stop);
  EnvMap identity_env() const;
  Result<> open_task_api();
  void close_task_api();
  io::Task<bool> pause_for_servers(int failures, Error why, std::stop_token stop);  // false: stopped

  // task_lookups.cc
  Lookups* lookups();  // null without a service host
  io::Task<Result<>> fetch_variables(uint64_t min_index, std::stop_token stop);
  io::Task<Result<KnownVariables>> ask_servers(std::vector<VariableKey> keys, uint64_t min_index, std::stop_token stop);
  io::Task<Result<>> need_own_identity(std::stop_token stop);
  io::Task<HookResult> obtain_consul_token();
  void add_provider_variables(EnvMap& into) const;
  void end_lookups();

  // task_vault.cc
  io::Task<HookResult> obtain_vault_token();
  io::Task<Result<>> log_in_to_vault(std::stop_token stop);
  io::Task<Result<>> write_vault_token();
  void recall_vault_token();
  io::Task<void> renew_vault_token(std::stop_token stop);
  io::Task<void> keep_vault_token(std::stop_source ended);
  io::Task<void> revoke_vault_token(Secret token);
  io::Task<void> keep_leases(Secret text);

  // task_volumes.cc
  NodeVolumes::Request volume_request();
  io::Task<HookResult> mount_volumes();
  Result<> add_volumes(const TaskEnv& env, drivers::TaskConfig& config) const;
  io::Task<void> supervise_plugin(std::stop_token stop);

  // task_sidecar.cc
  bool is_sidecar() const;
  io::Task<HookResult> prepare_sidecar();
  Result<schema::SidecarRoutes> own_sidecar_ports() const;
  io::Task<Result<>> write_sidecar_identity(std::stop_token stop);
  io::Task<Result<uint64_t>> write_sidecar_routes(uint64_t seen, io::Deadline deadline);
  io::Task<void> renew_sidecar_identity(Duration first_pause, std::stop_token stop);
  io::Task<void> follow_sidecar_routes(std::stop_token stop);
  io::Task<void> pass_on_sidecar_problems(std::stop_token stop);
  void add_connect_variables(EnvMap& into) const;

  // task_secrets.cc
  io::Task<HookResult> read_secrets(std::stop_token stop);

  // task_templates.cc
  struct Rendered;
  struct Changes;
  enum class Found : uint8_t { kStarted, kRunning };  // by this agent; by the one before
  io::Task<HookResult> render_templates();
  // Keeps templates and identities up to date until the attempt ends.
  void follow(Found found);
  void follow_sidecar(Found found, const std::stop_token& stop);
  io::Task<void> follow_templates(Found found, std::stop_token stop);
  io::Task<void> recall_template_env(std::vector<schema::Template> templates, std::stop_token stop);
  io::Task<Rendered> render_known(schema::Template entry);
  io::Task<Rendered> render(size_t position, schema::Template entry, std::stop_token stop);
  io::Task<void> render_anew(size_t position, schema::Template entry, Changes* changes, std::stop_token stop);
  io::Task<Result<>> await_variables(uint64_t min_index, std::stop_token stop);
  io::Task<Result<bool>> put_file(Place target, Secret content, uint32_t mode, FileOwner owner = {});  // whether it held something else
  std::function<Result<std::string>(const std::string& path)> template_files(const kernel::Beneath& root) const;
  io::Task<void> await_changed_file(io::Scope& waiting);
  io::Task<Result<>> await_change(std::stop_token stop);
  io::Task<void> act_on(Changes changes, std::stop_token stop);
  io::Task<void> signal_change(std::string name, std::string why);
  io::Task<Result<>> run_script(schema::ChangeScript script, std::stop_token stop);
  static bool refused_for_good(const Error& error);

  ClientContext& context_;
  TaskOwner& owner_;
  io::Scope& scope_;
  std::string name_;
  std::unique_ptr<schema::Task> task_;
  TaskMachine machine_;
  log::Logger logger_;
  drivers::Driver* driver_ = nullptr;  // null: no such driver
  std::shared_ptr<drivers::Task> running_;
  std::optional<drivers::TaskHandle> handle_;
  EnvMap template_env_;
  bool prepared_once_ = false;
  MonoTime begun_;
  bool secrets_lost_ = false;  // nothing is left of the task: the machine may have restarted, and secrets/ is in its memory
  bool detached_ = false;
  io::Event changed_;  // pulsed
  uint64_t timer_serial_ = 0;
  std::stop_source prepare_stop_;

  // For the next start.
  std::string network_id_;
  std::optional<drivers::Container> container_;
  std::map<std::string, uint16_t> port_map_;
  bool own_resolv_conf_ = false;
  NodeVolumes::Prepared volumes_;  // held no longer: its descriptors keep volumes from being unmounted
  std::string csi_endpoint_;

  // Tokens and variables are in memory alone.
  struct Token {
    Secret text;
    MonoTime renewal = io::Deadline().at;
  };
  std::map<std::string, Token> tokens_;  // by the identity's name
  std::shared_ptr<const KnownVariables> variables_ = std::make_shared<const KnownVariables>();
  std::set<VariableKey> secret_keys_;      // while the `secret` blocks are read
  EnvMap secrets_;
  std::vector<VariableReads> reads_;       // of each template
  io::Permits writing_{context_.loop, 1};  // what an ended attempt still writes comes before the next one's files
  std::stop_source follow_stop_{std::nostopstate};
  std::optional<std::stop_source> api_stop_;  // set while the socket is open
  std::shared_ptr<Lookups> lookups_;          // from the first use on
  std::string told_trouble_;
  Secret vault_token_;
  Duration vault_term_{};
  MonoTime vault_end_;
  std::optional<std::stop_source> vault_stop_;  // set while the token is kept up
};

// Pure translations of the job's words, for the runner and its tests.
TaskPolicy task_policy(const schema::Allocation& alloc, const schema::Task& task, Duration max_kill_timeout);
// "SIGTERM", "TERM", "sigint", "15". kInvalid otherwise.
Result<int> signal_number(std::string_view name);

}  // namespace steppe::client
