#pragma once

#include <string>

#include "agent/cli/core/context.h"
#include "agent/cluster/enrollment/enrollment.h"
#include "agent/config/agent_config.h"

namespace steppe::cli {

// The agent of this host, as the `cluster` commands find and change it. All of it blocks.
class LocalAgent {
 public:
  // Reads the configuration that is there, with the command's flags over it.
  static Result<LocalAgent> find(const Flags& flags);

  const config::AgentConfig& config() const { return config_; }
  std::string settings_path() const;
  enrollment::Applicant applicant() const;
  // Of its API, for commands on this host.
  std::string url() const;
  std::string api_address() const;  // HOST:PORT of the same
  std::string server_dir() const;

  bool is_enrolled() const;
  bool has_data() const;  // of an agent that has run, or was about to
  // Its errors tell a host that is in no cluster from a user who is not root.
  Result<schema::Enrollment> read_enrollment() const;

  // Refuses a host that is in a cluster or holds data, whose ports are taken, or whose files cannot be written.
  Result<> check_blank(io::Network& network) const;
  Result<> check_server_ports(io::Network& network) const;
  Result<> check_writable_files() const;
  Result<> make_data_dir() const;

  // What init and join add to the configuration.
  std::string settings_for(std::string_view role, std::string_view origin, const std::string& region) const;
  // Makes settings_for() turn the client off.
  void run_no_tasks() { runs_tasks_ = false; }
  // Whether the agent would accept its configuration with this added.
  Result<> check_settings(const std::string& text) const;
  // Writes `text` to zz-cluster.hcl, which overrides the other files.
  Result<> write_settings(const std::string& text) const;

  // As a service where systemd runs, otherwise in the background. Says where its log is.
  io::Task<Result<std::string>> start(Context& context) const;
  // An error with the last line of its log, if an agent in the background has exited.
  Result<> check_running() const;

  // Returns when no agent uses the data directory. The agent neither drains nor leaves, whatever its configuration says.
  enum class Tasks : uint8_t { kKeep, kStop };
  io::Task<Result<>> stop(Context& context, Tasks tasks) const;
  // Stops it with its tasks, and runs the HostCleanup.
  io::Task<Result<CleanedHost>> stop_and_clean(Context& context) const;
  // Renames a directory to DIRECTORY.left-SECONDS, and returns that. Returns "" for one that is missing or empty. One
  // that contains the data directory stays where it is.
  Result<std::string> put_aside(const std::string& directory, WallTime now) const;
  // Disables the service, and deletes the enrollment and zz-cluster.hcl.
  io::Task<Result<>> uninstall(Context& context) const;

 private:
  std::string directory_;
  config::AgentConfig config_;
  std::string advertise_, name_;  // by flags, or as zz-cluster.hcl has them
  bool overrides_bind_ = false;
  bool runs_tasks_ = true;
};

}  // namespace steppe::cli
