#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/config_value.h"

namespace steppe::schema {
class Allocation;
class Node;
class Task;
class Value;
}

namespace steppe::client {

using EnvMap = std::map<std::string, std::string, std::less<>>;

// Where a task sees its directories: /alloc, /local, /secrets where the driver isolates, host paths otherwise.
struct TaskPaths {
  std::string alloc, local, secrets;
};

struct EnvSources {
  const schema::Allocation& alloc;  // with its job
  const schema::Task& task;
  std::shared_ptr<const schema::Node> node;
  std::string region;
  TaskPaths paths;
  EnvMap host;       // the agent's own environment after filter_host_env()
  EnvMap hooks;      // of devices, templates with env = true and other hooks
  EnvMap secrets = {};  // "secret.NAME.KEY": for ${...} alone, not part of the environment
};

// The environment of a task, and ${...} replaced in its fields. Layers, weakest first: NOMAD_* and meta, host, the
// task's `env`, hooks. The host never overrides NOMAD_*. Pure.
class TaskEnv {
 public:
  explicit TaskEnv(const EnvSources& sources);

  const EnvMap& variables() const { return variables_; }
  // "KEY=value", sorted: what is the task's own, and what it has of the host alone.
  std::vector<std::string> list() const;
  std::vector<std::string> host_list() const;

  // Replaces ${NAME} of the environment, ${node...}, ${attr...}, ${meta...}; what is unknown stays as it is.
  std::string replace(std::string_view text) const;
  // A driver's config with every string evaluated (config_expressions.h), and its keys as they stand.
  // `unknown` gets the names below meta., attr., node. and NOMAD_ that have stayed as text.
  drivers::ConfigMap config(const schema::Task& task, std::set<std::string>* unknown = nullptr) const;

  // What {{ env "K" }} of a template sees.
  std::optional<std::string> lookup(std::string_view key) const;

 private:
  EnvMap all_names() const;
  void add_identity(const EnvSources& sources);
  void add_resources(const EnvSources& sources);
  void add_meta(const EnvSources& sources);
  void add_ports(const EnvSources& sources);
  void add_upstreams(const EnvSources& sources);
  void add_port(std::string_view label, std::string_view ip, int64_t port, int64_t to);

  EnvMap variables_;
  EnvMap secrets_;
  std::set<std::string, std::less<>> of_host_;  // which of them
  std::shared_ptr<const schema::Node> node_;
  std::string region_;
};

// `environment` as "KEY=value" lines without what must not reach tasks: credentials of clouds, Consul, Vault and ours.
// `extra_denied` adds names (client option env.denylist replaces the default list when given).
EnvMap filter_host_env(const std::vector<std::string>& environment, const std::optional<std::set<std::string, std::less<>>>& denylist);

// "0-2,7" of {0,1,2,7}.
std::string cpuset_text(std::vector<uint64_t> cores);

}  // namespace steppe::client
