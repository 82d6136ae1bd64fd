#include "agent/main/granted_settings.h"

#include <cstdio>
#include <filesystem>
#include <format>

#include "agent/cluster/enrollment/enrollment.h"
#include "init/machine/join_token.h"

namespace steppe::agent {
namespace {

void override_setting(const char* key, const std::string& granted, std::string& configured) {
  if (granted.empty()) return;

  if (!configured.empty() && configured != granted) {
    std::fprintf(stderr,
                 "==> %s is \"%s\" by the cluster's record, not \"%s\": `steppe cluster member update` changes it\n",
                 key, granted.c_str(), configured.c_str());
  }
  configured = granted;
}

}  // namespace

Result<> apply_grant(config::AgentConfig& config) {
  if (config.data_dir.empty()) return {};

  const std::string path = std::format("{}/{}", config.data_dir, enrollment::kFileName);
  if (std::error_code unreadable; !config.cluster.enabled && std::filesystem::exists(path, unreadable)) {
    return {Code::kInvalid, std::format("this agent is a member of a secure cluster ({}), but its configuration lacks "
                                        "`cluster {{ enabled = true }}`: add that, or run `steppe cluster leave`",
                                        path)};
  }

  // enroll_agent() deals with a missing or damaged file.
  const Result<schema::Enrollment> own = enrollment::read_enrollment(config.data_dir);
  if (!own.ok()) return {};

  const schema::EnrollGrant& grant = own->grant();
  override_setting("name", grant.name(), config.name);
  if (config.client.node_pool == "default" && !grant.node_pool().empty()) config.client.node_pool.clear();  // not set
  override_setting("client.node_pool", grant.node_pool(), config.client.node_pool);
  if (grant.edge()) config.client.edge = true;
  if (grant.role_assigned()) {
    config.server.enabled = grant.role() == machine::kServerRole;
    config.server.as_needed = false;
    config.server.bootstrap_expect = 0;
  }
  return {};
}

bool runs_as_granted(const Settings& settings, const schema::EnrollGrant& grant) {
  if (!grant.name().empty() && grant.name() != settings.name) return false;
  if (grant.edge() && !settings.edge.enabled) return false;

  const std::string pool = settings.node.node_pool.empty() ? "default" : settings.node.node_pool;
  if (settings.client && !grant.node_pool().empty() && grant.node_pool() != pool) return false;

  const bool same_role = settings.server == (grant.role() == machine::kServerRole) && !settings.join.as_needed;
  return same_role || !grant.role_assigned();
}

Result<> drop_server_data(const Settings& settings) {
  const std::string directory = settings.server_dir.empty() ? settings.data_dir + "/server" : settings.server_dir;

  // A configured directory may also hold files that are not ours.
  for (const char* name : {"raft", "keyring", "gossip-keys", "promise", "identity"}) {
    const std::string path = std::format("{}/{}", directory, name);
    std::error_code failed;
    std::filesystem::remove_all(path, failed);
    if (failed) return Error::from_errno(failed.value(), "remove " + path);
  }
  return {};
}

}  // namespace steppe::agent
