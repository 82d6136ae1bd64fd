#include "agent/config/load.h"

#include <algorithm>
#include <format>

#include "agent/config/address_template.h"
#include "agent/config/cluster_block.h"
#include "agent/config/json_body.h"
#include "agent/config/judge.h"
#include "agent/config/log_settings.h"
#include "agent/config/node_mount.h"
#include "agent/config/places.h"
#include "agent/config/section.h"
#include "agent/config/join_credentials.h"
#include "agent/cluster/discover/neighbours.h"
#include "agent/cluster/gossip/keyring.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"
#include "init/io/host_address.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::config {
namespace {

bool is_json(std::string_view text) { return trim(text).starts_with('{'); }

// A comma before a closing bracket, which JSON does not have and people's files do, becomes a space: places stay right.
void blank_last_commas(std::string& text) {
  bool quoted = false;
  size_t comma = std::string::npos;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quoted && c == '\\') {
      ++i;
      continue;
    }
    if (c == '"') quoted = !quoted;
    if (quoted || c == ' ' || c == '\t' || c == '\r' || c == '\n') continue;
    if ((c == '}' || c == ']') && comma != std::string::npos) text[comma] = ' ';
    comma = c == ',' ? i : std::string::npos;
  }
}

// Texts of every setting. Secrets are kept readable: whoever shows them replaces them.
class Lister final : public Fields {
 public:
  explicit Lister(std::string path, TextMap& out, std::set<std::string>& secrets)
      : path_(std::move(path)), out_(out), secrets_(secrets) {}

  void text(std::string_view key, std::string& value) override { put(key, value); }
  void flag(std::string_view key, bool& value) override { put(key, value ? "true" : "false"); }
  void optional_flag(std::string_view key, std::optional<bool>& value) override {
    put(key, value ? std::format("{}", *value) : "");
  }
  void integer(std::string_view key, int64_t& value, int64_t, int64_t) override { put(key, std::to_string(value)); }
  void optional_integer(std::string_view key, std::optional<int64_t>& value, int64_t, int64_t) override {
    put(key, value ? std::to_string(*value) : "");
  }
  void real(std::string_view key, double& value) override { put(key, std::format("{}", value)); }
  void duration(std::string_view key, Duration& value) override { put(key, format_duration(value)); }
  void texts(std::string_view key, TextList& value, Lists) override { put(key, join(value, ", ")); }
  void map(std::string_view key, TextMap& value) override {
    for (const auto& [name, item] : value) put(std::string(key) + "." + name, item);
  }
  void secret(std::string_view key, Secret& value) override {
    if (!value.empty()) secrets_.insert(path_of(key));
    put(key, value.reveal());
  }
  void opaque(std::string_view key, drivers::ConfigMap& value) override {
    for (const auto& [name, item] : value) put_value(std::string(key) + "." + name, item);
  }
  void ignored(std::string_view) override {}
  bool reading() const override { return false; }
  void block(std::string_view key, const std::function<void(Fields&)>& inside) override {
    Lister inner(path_of(key), out_, secrets_);
    inside(inner);
  }
  void named_blocks(std::string_view key, const std::vector<std::string>& present,
                    const std::function<void(Fields&, const std::string& label)>& inside) override {
    for (const std::string& label : present) {
      Lister inner(path_of(key) + "." + label, out_, secrets_);
      inside(inner, label);
    }
  }

 private:
  std::string path_of(std::string_view key) const {
    return path_.empty() ? std::string(key) : path_ + "." + std::string(key);
  }
  void put(std::string_view key, std::string value) { out_.insert_or_assign(path_of(key), std::move(value)); }

  void put_value(const std::string& key, const drivers::ConfigValue& value) {
    if (const auto* map = std::get_if<drivers::ConfigMap>(&value.value)) {
      for (const auto& [name, item] : *map) put_value(key + "." + name, item);
    } else if (const auto* list = std::get_if<drivers::ConfigList>(&value.value)) {
      for (size_t i = 0; i < list->size(); ++i) put_value(std::format("{}[{}]", key, i), (*list)[i]);
    } else if (const auto* text = std::get_if<std::string>(&value.value)) {
      put(key, *text);
    } else if (const auto* flag = std::get_if<bool>(&value.value)) {
      put(key, *flag ? "true" : "false");
    } else if (const auto* integer = std::get_if<int64_t>(&value.value)) {
      put(key, std::to_string(*integer));
    } else if (const auto* real = std::get_if<double>(&value.value)) {
      put(key, std::format("{}", *real));
    }
  }

  std::string path_;
  TextMap& out_;
  std::set<std::string>& secrets_;
};

TextMap list_all(AgentConfig config, std::set<std::string>& secrets) {
  TextMap out;
  Lister lister("", out, secrets);
  describe(lister, config);
  return out;
}

bool can_listen_on(const kernel::IpAddress& address, const std::vector<device::Interface>& machine) {
  if (address == kernel::IpAddress{.size = address.size} || kernel::IpPrefix::parse("127.0.0.0/8").value().contains(address)) return true;
  for (const device::Interface& one : machine) {
    for (const device::InterfaceAddress& has : one.addresses) {
      if (const auto parsed = kernel::IpAddress::parse(has.text); parsed.ok() && *parsed == address) return true;
    }
  }
  return false;
}

// What decides on an appliance whether a block is enough: its image gives both (init/machine/node/configure.cc).
constexpr const char* kApplianceSettings = "data_dir = \"/state/agent\"\nclient {\n  enabled = true\n}\nserver {\n  enabled          = true\n  bootstrap_expect = 1\n}\n";
// The last ones are in memory.
constexpr std::string_view kApplianceWritable[] = {"/state/", "/data/", "/var/", "/run/", "/tmp/"};

// What a running agent takes over: its log's level, its headers and its node's metadata.
bool is_reloadable(std::string_view path) {
  return path == "log_level" || path.starts_with("http_api_response_headers.") || path.starts_with("client.meta.");
}

}  // namespace

Result<> load(const std::vector<File>& files, AgentConfig* config, std::vector<std::string>* warnings) {
  hcl::Diagnostics diagnostics;
  std::set<std::string> ignored;
  for (const File& file : files) {
    STEPPE_TRY(std::string text, decode_text(file.name, file.text));
    hcl::Source source{file.name, std::move(text)};
    if (is_json(source.text)) blank_last_commas(source.text);
    hcl::Budget budget;
    Reading reading{source, diagnostics, budget, ignored, config->kept};
    size_t before = diagnostics.error_count();
    hcl::Body body = is_json(source.text) ? parse_json_body(source, diagnostics)
                                          : hcl::parse_body(source, diagnostics, hcl::Dialect::kConfiguration);
    if (diagnostics.error_count() != before) continue;
    objects_to_blocks(body);
    Section section(body, "", reading);
    describe(section, *config);
    section.finish();
  }
  if (diagnostics.has_errors()) return diagnostics.to_error();
  if (warnings) warnings->assign(ignored.begin(), ignored.end());
  return {};
}

Result<> check(const AgentConfig& config, bool dev) {
  std::string faults;
  auto fault = [&](std::string text) { faults += (faults.empty() ? "" : "\n") + std::move(text); };
  const auto judge = [&](const auto& read) {
    if (!read.ok()) fault(read.error().message());
  };
  if (config.data_dir.empty() && !dev) fault("Must specify \"data_dir\" config option or \"data-dir\" CLI flag");
  for (auto& [key, path] : std::initializer_list<std::pair<std::string_view, const std::string&>>{
           {"data_dir", config.data_dir},
           {"plugin_dir", config.plugin_dir},
           {"server.data_dir", config.server.data_dir},
           {"client.state_dir", config.client.state_dir},
           {"client.alloc_dir", config.client.alloc_dir}}) {
    judge(judge_text(key, path));
  }
  if (!config.server.enabled && !config.client.enabled && !dev)
    fault("Must specify either server, client or dev mode for the agent.");
  judge(judge_text("log_level", config.log_level));
  judge(check_cluster(config, dev));
  if (config.telemetry.collection_interval < milliseconds(100)) fault(R"(telemetry.collection_interval: expected "100ms" or more)");
  for (const std::string& rule : config.telemetry.prefix_filter) {
    if (!rule.starts_with('+') && !rule.starts_with('-')) fault(std::format("telemetry.prefix_filter: \"{}\" must begin with + or -", rule));
  }
  if (!config.server.encrypt.empty()) judge(gossip::parse_key(config.server.encrypt.reveal()).wrap("server.encrypt"));
  if (const Duration after = config.server.suspect_after; after != Duration::zero() && (after < seconds(1) || after > hours(1)))
    fault(R"(server.suspect_after: expected "1s" to "1h", or "0s" for never)");
  if (const Duration interval = config.client.edge_ping_interval; interval < seconds(1) || interval > hours(1))
    fault(R"(client.edge_ping_interval: expected "1s" to "1h")");
  if (const std::string& issuer = config.server.oidc_issuer;
      !issuer.empty() && !issuer.starts_with("https://") && !issuer.starts_with("http://"))
    fault(R"(server.oidc_issuer: expected the URL by which others reach the API, such as "https://cluster.example")");
  if (config.client.min_dynamic_port > config.client.max_dynamic_port) {
    fault(std::format("client.min_dynamic_port {} is above client.max_dynamic_port {}", config.client.min_dynamic_port,
                      config.client.max_dynamic_port));
  }
  if (config.server.job_default_priority > config.server.job_max_priority) {
    fault(std::format("server.job_default_priority {} is above server.job_max_priority {}",
                      config.server.job_default_priority, config.server.job_max_priority));
  }
  if (const auto logs = log_settings(config.logs); !logs.ok()) fault(logs.error().message());
  for (const auto& [name, mount] : config.client.mounts) {
    if (const std::string why = fault_of_mount(config.client, name, mount); !why.empty()) fault(std::format("client.mount \"{}\": {}", name, why));
  }
  for (auto& [name, volume] : config.client.host_volumes) {
    if (volume.path.empty()) fault(std::format("client.host_volume \"{}\" has no path", name));
  }
  for (const std::string& name : config.server.enabled_schedulers) {
    if (name != "service" && name != "batch" && name != "system" && name != "sysbatch" && name != "_core")
      fault(std::format("server.enabled_schedulers: \"{}\" is unknown: expected service, batch, system or sysbatch", name));
  }
  if (config.acl.token_min_expiration_ttl > config.acl.token_max_expiration_ttl)
    fault("acl.token_min_expiration_ttl is above acl.token_max_expiration_ttl");
  const std::string& algorithm = config.server.scheduler.algorithm;
  if (algorithm != "binpack" && algorithm != "spread")
    fault(std::format("scheduler_algorithm \"{}\" is unknown: expected binpack or spread", algorithm));
  for (auto& [key, name] : std::initializer_list<std::pair<std::string_view, const std::string&>>{
           {"region", config.region}, {"datacenter", config.datacenter}}) {
    if (name.empty() || name.contains('\0')) fault(std::format("{} must not be empty", key));
  }
  judge(judge_text("datacenter", config.datacenter));
  // What the agent reads further at its start, by the same functions.
  judge(listen_address(config, nullptr));
  judge(advertised_place(config, nullptr));
  judge(tasks_interface(config, nullptr));
  judge(judge_text("client.artifact.http_max_size", config.client.artifact.http_max_size));
  judge(judge_text("client.artifact.decompression_size_limit", config.client.artifact.decompression_size_limit));
  for (const auto& [name, plugin] : config.plugins) judge(judge_plugin(name, plugin.config));
  if (faults.empty()) return {};
  return Error(Code::kInvalid, std::move(faults));
}

Result<> prepare_joins(AgentConfig& config, const std::vector<device::Interface>* machine, std::vector<std::string>& warnings) {
  const std::pair<std::string_view, TextList*> lists[] = {{"server.start_join", &config.server.join.start_join},
                                                          {"server.retry_join", &config.server.join.retry_join},
                                                          {"client.servers", &config.client.servers},
                                                          {"client.server_join.start_join", &config.client.join.start_join},
                                                          {"client.server_join.retry_join", &config.client.join.retry_join}};
  for (const auto& [key, list] : lists) {
    TextList usable;
    Result<> unknown;
    for (const std::string& text : *list) {
      // A template may hold '=', and a provider's credentials may hold braces.
      if (text.contains("provider") || text.starts_with("exec=") || !text.contains("{{")) {
        usable.push_back(text);
      } else {
        STEPPE_TRY(usable.emplace_back(), fill_address(text, machine).wrap(key));
      }
      if (!discover::is_provider(usable.back())) {
        STEPPE_TRY_VOID(io::HostAddress::parse(usable.back(), 1).wrap(key));
      } else if (const auto provider = discover::parse_provider(usable.back()).wrap(key); !provider.ok()) {
        if (provider.error().code() != Code::kUnsupported) return provider.error();
        unknown = provider.error();
        warnings.push_back(provider.error().message());
        usable.pop_back();
      }
    }
    if (usable.empty()) STEPPE_TRY_VOID(unknown);  // a server would found a cluster of its own
    *list = std::move(usable);
  }
  const bool knows_one = config.cluster.enabled || !config.client.servers.empty() || !config.client.join.start_join.empty() || !config.client.join.retry_join.empty();
  if (config.client.enabled && !config.server.enabled && !knows_one && !config.consul.client_auto_join.value_or(names_consul(config)))
    return Error(Code::kInvalid, "a client without a server of its own needs to know where one is: client { servers = [\"ADDRESS\"] }, or consul { address = \"127.0.0.1:8500\" } to ask Consul");
  return {};
}

std::vector<std::string> config_files_of(std::vector<std::string> names) {
  std::erase_if(names, [](const std::string& name) {
    return name.starts_with('.') || name.ends_with('~') || (name.starts_with('#') && name.ends_with('#')) ||
           !(name.ends_with(".hcl") || name.ends_with(".json"));
  });
  std::sort(names.begin(), names.end());
  return names;
}

Changes compare(const AgentConfig& before, const AgentConfig& after) {
  std::set<std::string> secrets;
  TextMap old_values = list_all(before, secrets), new_values = list_all(after, secrets);
  std::set<std::string> paths;
  for (const auto& [path, value] : old_values) paths.insert(path);
  for (const auto& [path, value] : new_values) paths.insert(path);
  Changes changes;
  for (const std::string& path : paths) {
    auto was = old_values.find(path), is = new_values.find(path);
    bool same = was != old_values.end() && is != new_values.end() && was->second == is->second;
    if (!same) (is_reloadable(path) ? changes.applied : changes.need_restart).push_back(path);
  }
  return changes;
}

TextMap flatten(const AgentConfig& config) {
  std::set<std::string> secrets;
  TextMap values = list_all(without_join_credentials(config), secrets);
  for (const std::string& path : secrets) values[path] = "<redacted>";
  return values;
}

Result<> check_text(const std::string& name, const std::string& text) {
  AgentConfig config;
  std::vector<std::string> ignored;
  STEPPE_TRY_VOID(load({{"the image", kApplianceSettings}, {name, text}}, &config, &ignored));
  STEPPE_TRY_VOID(check(config, false).wrap(name + ", agent"));
  STEPPE_TRY_VOID(prepare_joins(config, nullptr, ignored).wrap(name + ", agent"));
  for (auto& [key, path] : std::initializer_list<std::pair<std::string_view, const std::string&>>{
           {"data_dir", config.data_dir}, {"server.data_dir", config.server.data_dir}, {"client.state_dir", config.client.state_dir}, {"client.alloc_dir", config.client.alloc_dir}}) {
    if (!path.empty() && !std::ranges::any_of(kApplianceWritable, [&](std::string_view top) { return path.starts_with(top); }))
      return Error(Code::kInvalid, std::format("{}, agent: {} \"{}\" cannot be written on an appliance: take it out, or choose a directory below /state or /data", name, key, path));
  }
  for (const auto& [label, volume] : config.client.host_volumes) {
    if (!volume.path.starts_with('/')) return Error(Code::kInvalid, std::format(R"({}, agent: host_volume "{}": path "{}" is not absolute)", name, label, volume.path));
  }
  return {};
}

Result<> check_tls_files(const std::string& text, const std::function<bool(const std::string& path)>& is_there) {
  AgentConfig config;
  STEPPE_TRY_VOID(load({{"the image", kApplianceSettings}, {"agent", text}}, &config, nullptr));
  if (!config.tls.http && !config.tls.rpc) return {};
  for (const std::string* path : {&config.tls.ca_file, &config.tls.cert_file, &config.tls.key_file}) {
    if (!path->empty() && !is_there(*path))
      return Error(Code::kInvalid, std::format("agent, tls: the machine would have no file {}: add it by a block file \"/etc/steppe/NAME\" {{ content = … }}", *path));
  }
  return {};
}

Result<> check_listens(const std::string& text, const std::vector<device::Interface>& machine) {
  AgentConfig config;
  STEPPE_TRY_VOID(load({{"the image", kApplianceSettings}, {"agent", text}}, &config, nullptr));
  STEPPE_TRY(const std::vector<std::string> all, listen_addresses(config, &machine));
  for (const std::string& listens : all) {
    if (!can_listen_on(kernel::IpAddress::parse(listens).value(), machine)) return {Code::kInvalid, listens + " is no address of this machine"};
  }
  return {};
}

}  // namespace steppe::config
