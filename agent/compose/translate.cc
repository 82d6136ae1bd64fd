#include "agent/compose/translate.h"

#include <algorithm>
#include <format>

#include "agent/compose/bind_places.h"
#include "agent/compose/service.h"
#include "agent/ingress/tags/route_tags.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/settings/retired_keys.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr size_t kMaxVariablePath = 128, kMaxServiceName = 63;

// Returns the service whose network this one uses in the end.
const Node& network_owner(Translator& all, const Node& service) {
  const Node* owner = &service;
  for (size_t steps = 0; steps <= all.project.root.find("services")->items.size(); ++steps) {
    const std::string mode = owner->text_at("network_mode");
    if (!mode.starts_with("service:") && !mode.starts_with("container:")) return *owner;

    const Node* next = all.service_named(mode);
    if (next == nullptr) {
      all.report.refuse(*owner->find("network_mode"), "write service:NAME with a service of this project");
      return *owner;
    }
    owner = next;
  }
  all.report.refuse(*service.find("network_mode"), "the services join each other's networks in a circle");
  return *owner;
}

// Files for Swarm ask for the host's network by joining Docker's own network of that name.
std::string network_mode_of(const Translator& all, const Node& service) {
  const Node* networks = service.find("networks");
  std::string mode = service.text_at("network_mode");
  if (!mode.empty() || (networks != nullptr && networks->items.size() != 1)) return mode;

  const Node* declared = all.declared("networks", networks == nullptr ? "default" : networks->items[0].key);
  const Node* external = declared == nullptr ? nullptr : declared->find("external");
  if (external == nullptr || external->text == "false") return mode;

  for (const std::string& name : {declared->text_at("name"), external->text_at("name"), declared->key}) {
    if (!name.empty()) return name == "host" || name == "none" ? name : mode;
  }
  return mode;
}

bool is_awaited_to_complete(const Node& services, const std::string& name) {
  return std::ranges::any_of(services.items, [&](const Node& other) {
    const Node* entry = other.find("depends_on") == nullptr ? nullptr : other.find("depends_on")->find(name);
    return entry != nullptr && entry->text_at("condition") == "service_completed_successfully";
  });
}

void add_service(Translator& all, const Node& services, const Node& node) {
  const Node& owner = network_owner(all, node);
  const bool is_valid = !node.key.empty() && std::ranges::all_of(node.key, [](unsigned char c) {
    return c < 128 && (std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-');
  });
  if (!is_valid) all.report.refuse(node, "a service's name has letters, digits and ._-");
  if (std::ranges::contains(all.services, task_name(node.key), &Service::name))
    all.report.refuse(node, "rename it: its name differs from another only by . and -");

  Service& service = all.services.emplace_back(node, task_name(owner.key));
  all.services_by_key[node.key] = &service;
  service.variable_path = std::format("nomad/jobs/{}/{}/{}", all.project.name, service.group, service.name);
  if (const auto names = all.options.item_names.find(service.variable_path); names != all.options.item_names.end())
    service.item_names = names->second;
  service.is_once = is_awaited_to_complete(services, node.key);

  const std::string mode = network_mode_of(all, owner);
  service.network_mode = mode == "host" || mode == "none" ? mode : "bridge";
  if (service.network_mode == "bridge" && !mode.empty() && mode != "bridge" && mode != "default" && !mode.contains(':'))
    all.report.refuse(*owner.find("network_mode"),
                      "write bridge, host, none or service:NAME, or list the network below networks");
  if (const Node* joined = &owner == &node ? nullptr : all.service_named(node.text_at("network_mode")))
    service.dependencies.push_back({node.find("network_mode"), joined->key, "started"});
}

void read_services(Translator& all) {
  const Node& services = *all.project.root.find("services");
  for (const Node& node : services.items) add_service(all, services, node);

  for (Service& service : all.services) {
    Keys keys(&service.node, all.report);
    keys.take("profiles");
    Keys own = keys.below("x-steppe");
    service.is_once = own.flag(job_settings::kOnce.name()) || service.is_once;

    service.task.set_text("driver", "docker");
    read_balena_service(all, service);
    read_image(all, service, keys);
    read_task(all, service, keys);
    read_network(all, service, keys);
    read_storage(all, service, keys);
    read_service_settings(all, service, own);
    if (!service.items.empty() && service.variable_path.size() > kMaxVariablePath)
      all.report.refuse(service.node,
                        "shorten its name or the project's: the path of its variable has over 128 characters");
  }
}

Service* find_service(Translator& all, const std::string& name) {
  const auto found = all.services_by_key.find(name);
  return found == all.services_by_key.end() ? nullptr : found->second;
}

// Removes the dependencies on services that do not run.
void check_dependencies(Translator& all) {
  for (Service& service : all.services) {
    std::erase_if(service.dependencies, [&](const Dependency& one) {
      const Service* other = find_service(all, one.service);
      if (other == nullptr && !one.is_optional)
        all.report.refuse(*one.at,
                          std::format("there is no service \"{}\", or its profile is not active", one.service));
      return other == nullptr || other->replicas == 0;
    });
  }

  // A circle of services is one of tasks in a group, or one of groups.
  for (const bool of_groups : {false, true}) {
    const auto id_of = [&](const Service& service) { return of_groups ? service.group : service.name; };
    std::map<std::string, std::deque<std::pair<std::string, const Node*>>> waits;
    for (const Service& service : all.services) {
      for (const Dependency& one : service.dependencies) {
        const std::string other = id_of(*find_service(all, one.service));
        if (!of_groups || other != service.group) waits[id_of(service)].emplace_back(other, one.at);
      }
    }

    for (size_t before = 0; std::exchange(before, waits.size()) != waits.size();) {
      for (auto wait = waits.begin(); wait != waits.end();) {
        auto& awaited = wait->second;
        while (!awaited.empty() && !waits.contains(awaited.front().first)) awaited.pop_front();
        wait = awaited.empty() ? waits.erase(wait) : std::next(wait);
      }
    }
    if (waits.empty()) continue;
    return all.report.refuse(*waits.begin()->second.front().second,
                             of_groups ? "services that share a network start as one, so these wait for each other in "
                                         "a circle: remove a dependency"
                                       : "the services wait for each other in a circle: remove a dependency");
  }
}

// Within a group, what others wait for becomes a prestart task.
void order_tasks(Translator& all, const Group& group, Service& task) {
  std::string awaited;
  for (const Service* other : group) {
    for (const Dependency& one : other->dependencies) {
      if (one.service == task.node.key && (awaited.empty() || one.condition != "started")) awaited = one.condition;
    }
  }
  if (awaited.empty()) {
    if (task.is_once && group.size() > 1) task.task.add("lifecycle").set_text("hook", "poststart");
    return;
  }

  HclBlock& lifecycle = task.task.add("lifecycle").set_text("hook", "prestart");
  if (!task.is_once) lifecycle.set("sidecar", "true");
  if (awaited == "healthy" && !task.is_once) task.meta.set_text(job_settings::kAwaited.key, "healthy");
  for (const Dependency& one : task.dependencies) {
    if (find_service(all, one.service)->group == task.group && one.at->key != "network_mode")
      all.report.no_effect(*one.at, "in a shared network, all services that others wait for start together");
  }
}

void add_task(Translator& all, const Group& group, Service& service, HclBlock& into) {
  order_tasks(all, group, service);
  service.task.add(std::move(service.meta));
  service.task.add(std::move(service.config));
  if (service.reads_secret_block)
    service.task.add("secret \"compose\"").set_text("provider", "nomad").set_text("path", service.variable_path);
  for (std::list<HclBlock>* blocks : {&service.more, &service.files}) {
    for (HclBlock& block : *blocks) service.task.add(std::move(block));
  }

  if (!service.items.empty()) all.out.variables[service.variable_path] = service.items;
  into.add(std::move(service.task));
}

void add_group_meta(Translator& all, const Group& group, HclBlock& meta) {
  std::set<std::string> aliases;
  std::map<std::string, std::string> after;
  for (const Service* service : group) {
    aliases.insert(service->aliases.begin(), service->aliases.end());
    for (const Dependency& one : service->dependencies) {
      const Service& other = *find_service(all, one.service);
      if (other.group == service->group) continue;

      if (one.condition == "completed" && std::ranges::count(all.services, other.group, &Service::group) > 1)
        all.report.refuse(*one.at,
                          "a service that shares its network cannot be waited for to complete: give it its own");
      std::string& entry = after[other.group];
      if (entry.empty() || one.condition != "started") entry = one.condition + (one.is_optional ? ":optional" : "");
    }
  }

  std::vector<std::string> waits;
  waits.reserve(after.size());
  for (const auto& [name, condition] : after) waits.push_back(std::format("{}:{}", name, condition));
  const Service& owner = *group[0];
  const bool has_names = owner.network_mode == "bridge";
  if (!waits.empty()) meta.set_text(job_settings::kAfter.key, join(waits, ", "));
  if (has_names && !aliases.empty())
    meta.set_text(job_settings::kAliases.key, join({aliases.begin(), aliases.end()}, ", "));
  if (has_names && !owner.networks.empty() && owner.networks != std::vector<std::string>{"default"})
    meta.set_text(job_settings::kNetworks.key, join(owner.networks, ", "));
  if (group.size() == 1 && owner.is_once) meta.set_text(job_settings::kOnce.key, "true");
  for (const auto& [key, value] : owner.group_settings) meta.set_text(key, value);
}

std::string catalog_name(const Translator& all, const Service& service, const Routed& routed) {
  std::string name = lower(std::format("{}-{}", all.project.name, service.name));
  std::ranges::replace(name, '_', '-');
  const std::string port = service.routed.size() > 1 ? std::format("-{}", routed.port) : "";
  name.resize(std::min(name.size(), kMaxServiceName - port.size()));
  while (name.ends_with('-')) name.pop_back();
  return name + port;
}

// As under Docker, a project runs although Traefik's labels lead to no port. Its deployment then waits for no check.
bool may_lack_port(const Routed& routed) { return routed.port == 0 && routed.at->key != ingress::kHttpsTag; }

// Each of these two returns the port's label. Nodes know a private port by its "to_" (agent/ingress/port_scopes.cc).
std::string add_image_port(Service& service, const Routed& routed, HclBlock& network) {
  std::string label = "to_image_" + service.name;
  network.add("port " + hcl_text(label));
  service.meta.set_text(job_settings::kImagePort.key, label + (may_lack_port(routed) ? ":optional" : ""));
  return label;
}

std::string add_routed_port(Translator& all, const Service& owner, const Routed& routed,
                            std::map<uint16_t, std::string>& labels, HclBlock& network) {
  const auto [label, is_new] = labels.emplace(routed.port, std::format("to_{}", routed.port));
  if (!is_new) return label->second;

  const bool is_on_host = owner.network_mode == "host";
  network.add("port " + hcl_text(label->second)).set(is_on_host ? "static" : "to", std::to_string(routed.port));
  all.report.note(*routed.at, std::format("the ingress reaches port {} by a port of the node, which {}", routed.port,
                                          is_on_host ? "is open to the node's network unless the route has a login"
                                                     : "is closed to others while the ingress serves it"));
  return label->second;
}

// Returns whether the ingress sends requests to the group.
bool add_network(Translator& all, const Group& group, TakenPorts& taken, HclBlock& block) {
  const Service& owner = *group[0];
  HclBlock& network = block.add("network").set_text("mode", owner.network_mode);
  if (!owner.hostname.empty()) network.set_text("hostname", owner.hostname);
  std::map<uint16_t, std::string> labels = add_ports(all, group, taken, network);

  bool is_routed = false;
  for (Service* service : group) {
    for (const Routed& routed : service->routed) {
      const std::string label = routed.port == 0 ? add_image_port(*service, routed, network)
                                                 : add_routed_port(all, owner, routed, labels, network);
      std::vector<std::string> tags(routed.tags.size());
      std::ranges::transform(routed.tags, tags.begin(), hcl_text);
      HclBlock& offered = block.add("service");
      offered.set_text("name", catalog_name(all, *service, routed))
          .set_text("provider", "nomad")
          .set_text("port", label)
          .set("tags", hcl_list(tags));
      if (!may_lack_port(routed))
        offered.add("check").set_text("type", "tcp").set_text("interval", "10s").set_text("timeout", "5s");
      is_routed = true;
    }
  }
  return is_routed;
}

void add_groups(Translator& all, const Placement& placement, HclBlock& job) {
  TakenPorts taken;
  for (Service& owner : all.services) {
    if (owner.name != owner.group || owner.replicas == 0) continue;

    Group group{&owner};
    for (Service& other : all.services) {
      if (&other == &owner || other.group != owner.group || other.replicas == 0) continue;
      if (other.replicas > 1 && other.replicas != owner.replicas)
        all.report.refuse(other.node,
                          "it has as many replicas as the service whose network it joins: remove its own number");
      group.push_back(&other);
    }

    HclBlock& block = job.add("group " + hcl_text(owner.group));
    if (placement.every_node && owner.replicas > 1)
      all.report.refuse(owner.node, "on every node, a service has one replica");
    if (owner.replicas * placement.instances != 1)
      block.set("count", std::to_string(owner.replicas * placement.instances));
    HclBlock& meta = block.add("meta");
    // The ingress learns within a second that an instance is leaving.
    if (add_network(all, group, taken, block)) block.set_text("shutdown_delay", "3s");
    add_policies(all, group, placement, block);
    add_group_meta(all, group, meta);
    // Each task's logs may take 100 MB of it.
    if (group.size() > 2) block.add("ephemeral_disk").set("size", std::to_string(100 * (group.size() + 1)));
    for (Service* service : group) add_task(all, group, *service, block);
  }
}

// A flag overrides the file, and the file overrides what is deployed. Instances and every node replace each other.
Placement choose_placement(const TranslateOptions& options, Keys& keys) {
  std::optional<int64_t> instances = keys.number(job_settings::kInstances.name());
  if (options.instances != 0) instances = options.instances;

  std::optional<bool> every_node;
  if (const bool is_on = keys.flag("every_node"); keys.take("every_node") != nullptr) every_node = is_on;
  if (options.every_node) every_node = options.every_node;

  const DeployedPlacement& deployed = options.deployed_placement;
  return {instances.value_or(every_node.value_or(false) ? 1 : deployed.instances),
          every_node.value_or(deployed.every_node && !instances)};
}

// `keys` is the x-steppe at the top.
Placement read_placement(Translator& all, Keys& keys, const Placement& out, HclBlock& job) {
  std::string pool = keys.text("node_pool");
  if (!all.options.node_pool.empty()) pool = all.options.node_pool;
  if (pool.empty()) pool = all.options.deployed_placement.node_pool;
  const Node& place =
      all.project.root.find("x-steppe") != nullptr ? *all.project.root.find("x-steppe") : all.project.root;

  if (out.instances < 1 || out.instances > 10'000) all.report.refuse(place, "a project can have 1 to 10000 instances");
  if (out.instances > 1 && out.every_node) all.report.refuse(place, "choose a number of instances, or every node");
  for (const Service& service : all.services) {
    if (out.instances > 1 && service.keeps_data)
      all.report.refuse(service.node, "it has a volume, so the project needs one instance, or one on every node");
  }

  if (out.every_node) job.set_text("type", "system");
  if (!pool.empty()) job.set_text("node_pool", pool);
  HclBlock& meta =
      job.add("meta").set_text(job_settings::kCompose.key, "true").set_text(job_settings::kTogether.key, "true");
  // UPGRADE-FROM(0.3.0): without this key, its programs treat the job as one that release 0.2.0 translated.
  meta.set_text(job_settings::kRetiredEditionKey, "2");
  if (out.instances > 1) meta.set_text(job_settings::kInstances.key, std::to_string(out.instances));
  add_docker_settings(all, job, meta);
  record_binds(all, meta);
  read_project_settings(all, keys, meta);
  read_project_update_config(all, keys);
  return {std::clamp<int64_t>(out.instances, 1, 10'000), out.every_node};
}

void write_job(Translator& all) {
  Keys top(&all.project.root, all.report);
  for (const char* key : {"version", "name", "services", "volumes", "networks", "secrets", "configs"}) top.take(key);
  top.refuse({{"models", "run the model's server as a service"}});

  Keys own = top.below("x-steppe");
  const Placement asked = choose_placement(all.options, own);
  all.has_device_values = asked.every_node;
  all.is_for_balena = is_balena_project(all.project, all.files);

  all.index_declarations();
  place_binds(all);
  read_services(all);
  check_dependencies(all);
  for (Service& service : all.services) service.replicas = std::clamp<int64_t>(service.replicas, 0, 1000);
  if (std::ranges::all_of(all.services, [](const Service& service) { return service.replicas == 0; }))
    all.report.refuse(*all.project.root.find("services"), "no service has a replica");

  HclBlock job("job " + hcl_text(all.project.name));
  const Placement placement = read_placement(all, own, asked, job);
  if (!all.options.description.empty()) job.add("ui").set_text("description", all.options.description);
  job.add("update").set_text("min_healthy_time", "3s");
  add_groups(all, placement, job);
  all.out.job_text = job.text();
}

}  // namespace

Result<Translation> translate(const Project& project, const TranslateOptions& options, Files& files) {
  Translator all{project, options, files};
  all.report.notes = project.notes;
  write_job(all);
  if (!all.report.refusals.empty()) return {Code::kInvalid, join(all.report.refusals, "\n")};

  all.out.notes = std::move(all.report.notes);
  all.out.details = std::move(all.report.details);
  return std::move(all.out);
}

}  // namespace steppe::compose
