#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/compose/hcl_block.h"
#include "agent/compose/keys.h"
#include "agent/compose/translate.h"

// What the parts of the translation share.
namespace steppe::compose {

struct Dependency {
  const Node* at = nullptr;
  std::string service;
  std::string condition;  // started, healthy, completed
  bool is_optional = false;
};

struct PublishedPort {
  const Node* at = nullptr;
  uint16_t host = 0;  // 0: any
  uint16_t target = 0;
  bool is_udp = false;
  std::string loopback = {};  // the address, if it is published only there
};

// What `restart` and `deploy.update_config` ask for.
struct LifeCycle {
  std::optional<int64_t> max_restarts;  // absent: no limit
  bool has_no_rule = false;
  const Node* restart_at = nullptr;
  std::optional<int64_t> parallelism;  // 0: all at once
  Duration watch_time{};  // between two steps of an update
  std::string failure_action;
  const Node* start_first_at = nullptr;
  Duration time_to_pass{};  // of the check that the file gives; zero without one
};

// The tags by which the ingress finds one port of a service.
struct Routed {
  const Node* at = nullptr;
  uint16_t port = 0;  // 0: the one that the image exposes
  std::vector<std::string> tags;
};

enum class Permission : uint8_t { kHostPaths, kPrivileged };

// One service, while it becomes a task.
struct Service {
  Service(const Node& definition, std::string group_name);

  // Each returns an expression for `config`. What is private goes into the task's variable, under a name like `hint`.
  std::string config_value(const Node& value, std::string_view hint);
  // Returns the item's name.
  std::string store(std::string_view hint, std::string value);

  const Node& node;
  std::string name;  // of the task
  std::string group;
  std::string variable_path;
  std::map<std::string, std::string> items;
  std::map<std::string, std::string> item_names;  // under which `items` are stored, if not under their own
  bool reads_secret_block = false;
  std::string device_lines;  // of the template that gives it its device's values
  size_t device_words = 0;
  std::map<std::string, std::string> balena_variables;  // expressions
  bool wants_gpu = false;  // by a label

  std::map<std::string, std::string> group_settings;  // by their keys in `meta`
  HclBlock task, meta{"meta"}, config{"config"};
  std::list<HclBlock> files;  // templates and artifacts
  std::vector<std::string> binds;  // expressions for `volumes`
  std::vector<std::string> tmpfs;
  std::list<HclBlock> more;  // env, resources, constraints

  std::vector<Dependency> dependencies;
  std::vector<PublishedPort> ports;
  std::vector<Routed> routed;
  std::vector<std::string> aliases, networks;
  std::string network_mode;  // bridge, host or none
  std::string hostname;
  int64_t replicas = 1, retries = 0;
  Duration time_to_health{};
  LifeCycle life;
  bool is_internal = false;  // all its networks are
  bool is_once = false;
  bool keeps_data = false;
  std::set<Permission> permissions;
};

// The services that share one network namespace. The first is its owner.
using Group = std::vector<Service*>;

// How the project is placed.
struct Placement {
  int64_t instances = 1;
  bool every_node = false;
};

// The ports that the groups so far publish, by their floating address ("" for the node's own) and their numbers.
using TakenPorts = std::map<std::pair<std::string, uint16_t>, std::vector<std::pair<const Service*, PublishedPort>>>;

struct Translator {
  const Project& project;
  const TranslateOptions& options;
  Files& files;
  Report report = {};
  Translation out = {};
  std::deque<Service> services = {};
  CopyBudget budget = {};
  bool is_for_balena = false;
  bool has_device_values = false;  // It runs on every node.
  size_t route_bytes = 0;  // of the labels that were read as routes
  // By section and name. The section "container_name" has the services under that key's values.
  std::map<std::pair<std::string, std::string>, const Node*> declarations = {};
  std::map<std::string, Service*> services_by_key = {};
  std::map<std::string, std::string> volume_names = {};  // by the sources of the mounts so far: "data", "./data"

  void index_declarations();
  // Returns an entry of a top-level section, such as "volumes", or null.
  const Node* declared(std::string_view section, std::string_view name) const;
  // Takes the name of a service, or with "container:" before it a container_name.
  const Node* service_named(std::string_view name) const;
  // Returns a path as one that counts from the project's folder: "./data".
  std::string relative(const std::string& path) const;
  // Refuses the project if it repeats too much. Then nothing more is to be made of `copied`.
  bool may_copy(const Node& at, const Node& copied);
  void need(Service& service, const Node& at, Permission permission);
};

// service_task.cc
void read_task(Translator& all, Service& service, Keys& keys);
// balena.cc. All but the first do nothing unless the project is for balena.
bool is_balena_project(const Project& project, Files& files);
void read_balena_service(Translator& all, Service& service);
// Returns whether `build` has got a template as its Dockerfile. `file` is the one that the project names, or empty.
bool read_dockerfile_template(Translator& all, const Node& at, const std::string& context, const std::string& file,
                              Build& build);
// device_values.cc. These do nothing unless the project has such values.
// Returns whether the variable's value comes from the template alone.
bool add_device_variable(Translator& all, Service& service, const Node& entry);
// Tells the words of a command that is one text which variables they have.
void find_uses_in_words(Translator& all, const Node& command, std::vector<Node>& words);
// Returns an expression for `config`.
std::string word_value(Translator& all, Service& service, const Node& word, std::string_view hint);
void add_device_template(const Translator& all, Service& service);
// service_image.cc
void read_image(Translator& all, Service& service, Keys& keys);
// service_storage.cc
void read_storage(Translator& all, Service& service, Keys& keys);
struct NodePath {
  std::string_view source, target;
  bool is_read_only = false;
};
// Does nothing if the service mounts something at the target itself.
void bind_node_path(Translator& all, Service& service, const Node& at, const NodePath& path);
// own_settings.cc: the job settings below `x-steppe`. The caller has taken its other keys.
void read_project_settings(Translator& all, Keys& keys, HclBlock& meta);
void read_service_settings(Translator& all, Service& service, Keys& keys);
// service_life_cycle.cc
void read_life_cycle(Translator& all, Service& service, Keys& keys, Keys& deploy);
// `keys` is the x-steppe at the top. Its update_config gives what a service's own leaves out.
void read_project_update_config(Translator& all, Keys& keys);
void add_policies(Translator& all, const Group& group, const Placement& placement, HclBlock& block);
void add_docker_settings(Translator& all, HclBlock& job, HclBlock& meta);
// service_ports.cc. Returns the floating address that has the group's port, or "" if the node has it.
std::string address_of_port(const Group& group, const PublishedPort& port);
// add_ports() returns the labels by which the ingress can reach the container's ports.
void read_port(Translator& all, Service& service, const Node& item);
std::map<uint16_t, std::string> add_ports(Translator& all, const Group& group, TakenPorts& taken, HclBlock& network);
uint16_t port_number(std::string_view text);  // 0 if it is none
// service_network.cc
void read_network(Translator& all, Service& service, Keys& keys);
bool is_traefik_image(std::string_view image);

}  // namespace steppe::compose
