#pragma once

#include <string>

#include "agent/cli/core/context.h"
#include "agent/cluster/enrollment/enrollment.h"
#include "agent/config/agent_config.h"

namespace steppe::cli {

// The agent of this host, as `cluster init`, `join` and `adopt` find and change it. All of it blocks.
class LocalAgent {
 public:
  // Reads the configuration that is there, with the command's flags over it.
  static Result<LocalAgent> find(const Flags& flags);

  const config::AgentConfig& config() const { return config_; }
  std::string settings_path() const;
  enrollment::Applicant applicant() const;
  // Of its API, for commands on this host.
  std::string url() const;

  // Refuses a host that is in a cluster or holds data, whose ports are taken, or whose files cannot be written.
  Result<> check_blank(io::Network& network) const;

  // What init and join add to the configuration.
  std::string settings_for(std::string_view role, std::string_view origin, const std::string& region) const;
  // Whether the agent would accept its configuration with this added.
  Result<> check_settings(const std::string& text) const;
  // Writes `text` to zz-cluster.hcl, which overrides the other files.
  Result<> write_settings(const std::string& text) const;

  // As a service where systemd runs, otherwise in the background. Says where its log is.
  io::Task<Result<std::string>> start(Context& context) const;
  // An error with the last line of its log, if an agent in the background has exited.
  Result<> check_running() const;

 private:
  std::string directory_;
  config::AgentConfig config_;
  std::string advertise_, name_;  // by flags
};

}  // namespace steppe::cli
