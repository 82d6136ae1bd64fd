#include <gtest/gtest.h>

#include <algorithm>

#include "agent/config/client_options.h"
#include "agent/config/fields.h"
#include "agent/config/load.h"
#include "agent/config/shown.h"

namespace steppe::config {
namespace {

struct Loaded {
  AgentConfig config;
  std::vector<std::string> warnings;
  std::string error;
};

Loaded load_texts(const std::vector<std::string>& texts) {
  Loaded loaded;
  std::vector<File> files;
  for (const std::string& text : texts) files.push_back({"file" + std::to_string(files.size()) + ".hcl", text});
  auto result = load(files, &loaded.config, &loaded.warnings);
  if (!result.ok()) loaded.error = result.error().message();
  return loaded;
}

constexpr const char* kHcl = R"(
# A client and server, as people write it.
datacenter = "dc7"
data_dir   = "/var/lib/nomad"
log_level  = "DEBUG"
bind_addr  = "{{ GetInterfaceIP \"eth0\" }}"
ports { http = 5646, rpc = 5647 }
advertise {
  http = "10.0.0.5"
}
http_api_response_headers {
  "Access-Control-Allow-Origin" = "*"
}
server {
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "c2VjcmV0"
  node_gc_threshold = "48h"
  retry_join = ["10.0.0.6"]
  server_join {
    retry_join     = ["10.0.0.7"]
    retry_interval = "15s"
  }
  default_scheduler_config {
    scheduler_algorithm = "spread"
    preemption_config { batch_scheduler_enabled = true }
  }
}
client {
  enabled = true
  servers = ["10.0.0.5:4647"]
  meta {
    rack   = "r1"
    "a.b"  = 2
  }
  options = {
    "driver.raw_exec.enable" = "1"
  }
  reserved {
    cpu            = 500
    reserved_ports = "22,80"
  }
  host_volume "data" {
    path      = "/srv/data"
    read_only = true
  }
  host_network "private" { cidr = "10.0.0.0/8" }
  drain_on_shutdown { deadline = "5m" }
  fingerprint "env_aws" { retry_attempts = 3 }
  cpu_disable_dmidecode = true
}
plugin "docker" {
  config {
    allow_privileged = true
    volumes { enabled = true }
    gc {
      image_delay = "1h"
      dangling_containers { enabled = false }
    }
  }
}
plugin "raw_exec" { config { enabled = true } }
acl { enabled = true }
telemetry {
  prometheus_metrics = true
  statsd_address     = "127.0.0.1:8125"
}
consul { address = "1.2.3.4:8500" }
limits { http_max_conns_per_client = 0 }
)";

// The same in JSON.
constexpr const char* kJson = R"({
  "//": "a comment",
  "datacenter": "dc7", "data_dir": "/var/lib/nomad", "log_level": "DEBUG", "bind_addr": "{{ GetInterfaceIP \"eth0\" }}",
  "ports": {"http": 5646, "rpc": 5647}, "advertise": [{"http": "10.0.0.5"}],
  "http_api_response_headers": {"Access-Control-Allow-Origin": "*"},
  "server": {"enabled": true, "bootstrap_expect": 3, "encrypt": "c2VjcmV0", "node_gc_threshold": "48h", "retry_join": ["10.0.0.6"],
    "server_join": {"retry_join": ["10.0.0.7"], "retry_interval": "15s"},
    "default_scheduler_config": {"scheduler_algorithm": "spread", "preemption_config": {"batch_scheduler_enabled": true}}},
  "client": {"enabled": true, "servers": ["10.0.0.5:4647"], "meta": {"rack": "r1", "a.b": 2}, "options": {"driver.raw_exec.enable": "1"},
    "reserved": {"cpu": 500, "reserved_ports": "22,80"}, "host_volume": [{"data": {"path": "/srv/data", "read_only": true}}],
    "host_network": {"private": {"cidr": "10.0.0.0/8"}}, "drain_on_shutdown": {"deadline": "5m"},
    "fingerprint": {"env_aws": {"retry_attempts": 3}}, "cpu_disable_dmidecode": true},
  "plugin": [{"docker": {"config": {"allow_privileged": true, "volumes": {"enabled": true},
      "gc": {"image_delay": "1h", "dangling_containers": {"enabled": false}}}}}, {"raw_exec": [{"config": [{"enabled": true}]}]}],
  "acl": {"enabled": true}, "telemetry": {"prometheus_metrics": true, "statsd_address": "127.0.0.1:8125"},
  "consul": {"address": "1.2.3.4:8500"}, "limits": {"http_max_conns_per_client": 0}
})";

TEST(Config, AProvidersCredentialsAreNotShown) {
  const std::string list = " = [\"provider=digitalocean tag_name=a api_token=MARK\"]\n";
  const std::string block = "server_join {\nretry_join" + list + "start_join" + list + "}\n}\n";
  const Loaded loaded = load_texts({"server {\nretry_join" + list + block + "client {\nservers" + list + block});
  ASSERT_EQ(loaded.error, "");
  const std::string shown = show_as_nomad(loaded.config, {});
  EXPECT_TRUE(shown.contains("tag_name=a api_token=") && !shown.contains("MARK")) << shown;
  for (const auto& [key, value] : flatten(loaded.config)) EXPECT_FALSE(value.contains("MARK")) << key;
  EXPECT_TRUE(check_text("x", "server { retry_join = [\"provider=mdns\"] }").ok());
}

TEST(Config, ReadsHcl) {
  Loaded loaded = load_texts({kHcl});
  ASSERT_EQ(loaded.error, "");
  const AgentConfig& c = loaded.config;
  EXPECT_EQ(c.datacenter, "dc7");
  EXPECT_EQ(c.region, "global");
  EXPECT_EQ(c.bind_addr, "{{ GetInterfaceIP \"eth0\" }}");
  EXPECT_EQ(c.ports.http, 5646);
  EXPECT_EQ(c.ports.serf, 4648);
  EXPECT_EQ(c.http_api_response_headers.at("Access-Control-Allow-Origin"), "*");
  EXPECT_EQ(c.server.encrypt.reveal(), "c2VjcmV0");
  EXPECT_EQ(c.server.node_gc_threshold, hours(48));
  EXPECT_EQ(c.server.join.retry_join, (TextList{"10.0.0.6", "10.0.0.7"}));
  EXPECT_EQ(c.server.join.retry_interval, seconds(15));
  EXPECT_EQ(c.server.scheduler.algorithm, "spread");
  EXPECT_TRUE(c.server.scheduler.preempt_batch);
  EXPECT_EQ(c.client.meta.at("a.b"), "2");
  EXPECT_EQ(c.client.options.at("driver.raw_exec.enable"), "1");
  EXPECT_EQ(c.client.reserved.cpu, 500);
  EXPECT_TRUE(c.client.host_volumes.at("data").read_only);
  EXPECT_EQ(c.client.host_networks.at("private").cidr, "10.0.0.0/8");
  EXPECT_TRUE(c.client.drain_on_shutdown);
  EXPECT_EQ(c.client.drain_deadline, minutes(5));
  EXPECT_EQ(c.limits.http_max_conns_per_client, 0);
  const auto& docker = c.plugins.at("docker").config;
  EXPECT_TRUE(std::get<bool>(docker.at("allow_privileged").value));
  const auto& gc = std::get<drivers::ConfigMap>(docker.at("gc").value);
  EXPECT_FALSE(std::get<bool>(std::get<drivers::ConfigMap>(gc.at("dangling_containers").value).at("enabled").value));
  EXPECT_EQ(c.consul.address, "1.2.3.4:8500");
  EXPECT_TRUE(loaded.warnings.empty());
}

TEST(Config, ActedOn) {
  for (const char* path : {"addresses.http", "client.alloc_dir", "client.host_volume.data.path", "client.reserved.cpu", "plugin.exec.config", "server.enabled"})
    EXPECT_TRUE(acted_on(path)) << path;
  for (const char* path : {"", "addresses", "addresses.ftp", "client.reserved", "client.alloc_dirs", "client.cgroup_parent", "plugin.lxc.config", "zone"})
    EXPECT_FALSE(acted_on(path)) << path;
}

TEST(Config, JsonSaysTheSame) {
  Loaded hcl = load_texts({kHcl}), json = load_texts({kJson});
  ASSERT_EQ(json.error, "");
  EXPECT_EQ(flatten(hcl.config), flatten(json.config));
  EXPECT_EQ(hcl.warnings, json.warnings);
  EXPECT_GT(flatten(json.config).size(), 150u);
  EXPECT_EQ(flatten(json.config).at("server.encrypt"), "<redacted>");
  EXPECT_EQ(flatten(json.config).at("plugin.docker.config.gc.image_delay"), "1h");
}

TEST(Config, LaterFilesWinAndMerge) {
  Loaded loaded = load_texts({
      "log_level = \"INFO\"\nclient {\n  meta { a = 1, b = 2 }\n  servers = [\"s1\"]\n  node_class = \"x\"\n}\nserver "
      "{ enabled_schedulers = [\"batch\"] }\nplugin \"p\" { config { a = 1, b { c = 2 } } }",
      "{\"log_level\": \"WARN\", \"client\": {\"meta\": {\"b\": 3, \"c\": 4}, \"servers\": [\"s2\"]}, \"server\": "
      "{\"enabled_schedulers\": [\"service\"]}, \"plugin\": {\"p\": {\"config\": {\"b\": {\"d\": 5}}}}}",
  });
  ASSERT_EQ(loaded.error, "");
  EXPECT_EQ(loaded.config.log_level, "WARN");
  EXPECT_EQ(loaded.config.client.meta, (TextMap{{"a", "1"}, {"b", "3"}, {"c", "4"}}));
  EXPECT_EQ(loaded.config.client.servers, (TextList{"s1", "s2"}));
  EXPECT_EQ(loaded.config.client.node_class, "x");
  EXPECT_EQ(loaded.config.server.enabled_schedulers, (TextList{"service"}));
  EXPECT_EQ(flatten(loaded.config).at("plugin.p.config.b.c"), "2");
  EXPECT_EQ(flatten(loaded.config).at("plugin.p.config.b.d"), "5");
}

TEST(Config, FaultsNameTheirPlace) {
  const std::pair<const char*, const char*> cases[] = {
      {"datacentre = \"x\"",
       "file0.hcl:1,1-11: Unknown configuration key; \"datacentre\" is not a key of the agent's configuration. Did you "
       "mean \"datacenter\"?"},
      {"client {\n  node_clas = 1\n}", "\"client.node_clas\" is not a key"},
      {"clint {}", "Did you mean \"client\"?"},
      {"ports { http = 70000 }", "a whole number from 0 to 65535 is required, but found 70000"},
      {"ports { http = \"web\" }", "Unsuitable value for \"ports.http\": a number is required"},
      {"ports = 5", "a block is required: ports { … }"},
      {"server { node_gc_threshold = \"1 day\" }", "a duration such as"},
      {"server { node_gc_threshold = \"-1h\" }", "a duration such as"},
      {"server { raft_multiplier = 0 }", "from 1 to 10"},
      {"client { servers = \"x\" }", "a list is required"},
      {"client { meta = 5 }", "client.meta"},
      {"client { meta { a { b = 1 } } }", "holds only names and texts"},
      {"client \"x\" {}", "No labels are expected"},
      {"plugin { args = [] }", "needs one label"},
      {"region = europe", "A text needs quotes"},
      {"region = upper(\"x\")", "no function named"},
      {"server {", "no closing brace"},
      {"{\"region\": }", "Invalid JSON"},
      {"{\"region\": \"a\", \"region\": \"b\"}", "given twice"},
      {"{\"client\": [1, {}]}", "either objects or plain values"},
      {"[1]", "file0.hcl:1,"},
      {"{} x", "Invalid JSON"},
  };
  for (auto& [text, expected] : cases) {
    Loaded loaded = load_texts({text});
    EXPECT_NE(loaded.error.find(expected), std::string::npos)
        << text << "\nexpected: " << expected << "\nfound: " << loaded.error;
  }
  Loaded both = load_texts({"a = 1", "b = 2"});
  EXPECT_NE(both.error.find("file0.hcl"), std::string::npos);
  EXPECT_NE(both.error.find("file1.hcl"), std::string::npos);
}

TEST(Config, HostileTextsGetAnError) {
  std::string deep, json;
  for (int i = 0; i < 10000; ++i) deep += "client {\n", json += "{\"client\":";
  EXPECT_NE(load_texts({deep}).error.find("Nesting too deep"), std::string::npos);
  EXPECT_NE(load_texts({json}).error, "");
  EXPECT_NE(load_texts({std::string("region = \"\0\"", 12)}).error, "");
}

TEST(Config, Check) {
  AgentConfig config;
  EXPECT_TRUE(check(config, true).ok());
  EXPECT_NE(check(config, false).error().message().find("Must specify \"data_dir\""), std::string::npos);
  EXPECT_NE(check(config, false).error().message().find("Must specify either server, client or dev mode"),
            std::string::npos);
  config.data_dir = "relative";
  config.log_level = "LOUD";
  config.client.min_dynamic_port = 40000;
  config.datacenter = "dc*";
  config.acl.token_min_expiration_ttl = std::chrono::hours(25);
  std::string faults = check(config, true).error().message();
  for (const char* part : {"absolute path: got relative", "LOUD", "min_dynamic_port 40000", "wildcard", "acl.token_min_expiration_ttl"})
    EXPECT_NE(faults.find(part), std::string::npos) << faults;
}

// Each would end the agent at every start.
TEST(Config, CheckJudgesWhatTheStartReads) {
  const std::pair<const char*, const char*> cases[] = {
      {"bind_addr = \"192.168.1.500\"", "bind_addr \"192.168.1.500\": expected an IP address"},
      {"bind_addr = \"eth0\"", "bind_addr \"eth0\": expected an IP address"},
      {"bind_addr = \"fe80::1\"", "bind_addr \"fe80::1\": an address of a link alone"},
      {"bind_addr = \"{{ GetDefaultInterfaces }}\"", "GetDefaultInterfaces }}\": expected an IP address"},
      {"bind_addr = \"{{ GetAllInterfaces | attr \\\"name\\\" }}\"", "attr \"name\" }}\": expected an IP address"},
      {"addresses { http = \"10.0.0.5:4646\" }", "addresses.http \"10.0.0.5:4646\": expected an IP address"},
      {"advertise { http = \"10.0.0.5:99999\" }", "advertise.http \"10.0.0.5:99999\": expected an address, or an address and a port"},
      {"advertise { http = \"{{ GetPrivateIP | first }}\" }", "advertise.http: {{ GetPrivateIP | first }}: line 1: function \"first\""},
      {"client { network_interface = \"{{ GetEth0 }}\" }", "client.network_interface: {{ GetEth0 }}: line 1: function"},
      {"client { artifact { http_max_size = \"100 gigs\" } }", "client.artifact.http_max_size: \"100 gigs\" is no size"},
      {"client { artifact { decompression_size_limit = \"much\" } }", "client.artifact.decompression_size_limit: \"much\" is no size"},
      {"plugin \"exec\" { config { default_pid_mode = \"none\" } }", "exec plugin: config key \"default_pid_mode\": must be \"private\" or \"host\""},
      {"plugin \"exec\" { config { allow_host_modes = \"ipc\" } }", "exec plugin: config key \"allow_host_modes\": expected true or false"},
      {"plugin \"exec\" { config { allow_caps = [\"fly\"] } }", "exec plugin: config key \"allow_caps\""},
      {"plugin \"raw_exec\" { config { enabld = true } }", "enabld"},
  };
  for (const auto& [text, why] : cases) {
    const Loaded loaded = load_texts({text});
    const Result<> checked = check(loaded.config, true);
    ASSERT_FALSE(checked.ok()) << text;
    EXPECT_NE(checked.error().message().find(why), std::string::npos) << checked.error().message();
  }
  // What depends on the machine is no fault of the text.
  for (const char* text : {"bind_addr = \"192.0.2.77\"", "bind_addr = \"{{ GetInterfaceIP \\\"eth7\\\" }}\"", "bind_addr = \"::\"", "advertise { http = \"{{ GetPublicIP }}:80\" }"}) {
    const Result<> checked = check(load_texts({text}).config, true);
    EXPECT_TRUE(checked.ok()) << text << ": " << checked.error().message();
  }
  AgentConfig both = load_texts({"bind_addr = \"eth0\"\nadvertise { http = \"a:b\" }"}).config;
  EXPECT_EQ(std::ranges::count(check(both, true).error().message(), '\n'), 1) << "each fault is named";
}

TEST(Config, faultsOfValuesComeWithTheirPlacesAndAllAtOnce) {
  const std::string error = load_texts({"data_dir = \"x\"\nlog_level = \"LOUD\"\nserver_join {}\nserver {\n  enabled = true\n}\n"
                                        "plugin \"raw_exec\" {\n  config {\n    enable = true\n    denied_envvars = 5\n  }\n}\n"}).error;
  for (const char* part : {".hcl:1,", "absolute path: got x", ".hcl:2,", "LOUD", ".hcl:3,", "server_join", ".hcl:9,", "\"enable\"", ".hcl:10,", "denied_envvars"}) {
    EXPECT_TRUE(error.contains(part)) << part << "\n" << error;
  }
}

TEST(Config, takesWhatPeopleHave) {
  for (const char* text : {"client {\n  options {\n    driver.raw_exec.enable = \"1\"\n  }\n}\n", "\xEF\xBB\xBF{\"client\": {\"options\": {\"driver.raw_exec.enable\": \"1\"}}}",
                           "{\"client\": {\"options\": {\"driver.raw_exec.enable\": \"1\",}, }, }", "\xEF\xBB\xBF" "client {\n  options = { \"driver.raw_exec.enable\" = \"1\" }\n}"}) {
    const Loaded loaded = load_texts({text});
    EXPECT_EQ(loaded.error, "") << text;
    EXPECT_EQ(loaded.config.client.options.count("driver.raw_exec.enable"), 1u) << text;
  }
  const Loaded older = load_texts({"client {\n  stats {\n    collection_interval = \"5s\"\n  }\n}\nvault {\n  allow_unauthenticated = true\n  task_token_ttl = \"5s\"\n}\nconsul {\n  allow_unauthenticated = true\n}\n"});
  EXPECT_EQ(older.error, "");
  EXPECT_TRUE(std::ranges::contains(older.warnings, "vault.task_token_ttl"));
}

TEST(Config, OlderSyntax) {
  const Loaded loaded = load_texts({"client = {\n  options = {\n    driver.raw_exec.enable = \"1\"\n  }\n  host_volume \"a\" {\n    path = \"/a\"\n  }\n"
                                    "  host_volume \"b\" { path = \"/b\" }\n}\nplugin = { raw_exec = { config { enabled = true } } }\nconsul { enabled = true }\nlog_level = \"OFF\""});
  ASSERT_EQ(loaded.error, "");
  EXPECT_EQ(loaded.config.client.options.at("driver.raw_exec.enable"), "1");
  EXPECT_EQ(loaded.config.client.host_volumes.size(), 2u);
  EXPECT_EQ(loaded.config.client.host_volumes.at("b").path, "/b");
  EXPECT_TRUE(loaded.config.plugins.at("raw_exec").config.contains("enabled"));
  EXPECT_EQ(loaded.warnings, TextList{"consul.enabled"});
}

TEST(Config, KeysWithoutAMeaningCauseNoWarning) {
  EXPECT_EQ(load_texts({"disable_update_check = true\nenable_debug = true\nserver { raft_protocol = 3, raft_multiplier = 2, raft_snapshot_interval = \"1m\" }"}).warnings, TextList{"server.raft_snapshot_interval"});
}

TEST(Config, JoinsGoOnWithoutAnUnknownProvider) {
  AgentConfig config;
  TextList warnings;
  const std::vector<device::Interface> machine = {{"eth0", true, false, {{"192.168.1.7", 24}}}};
  config.server.join.retry_join = {"provider=linode api_token=MARK", "{{ GetPrivateIP }}:1", "exec=/bin/servers"};
  ASSERT_TRUE(prepare_joins(config, &machine, warnings).ok());
  EXPECT_EQ(config.server.join.retry_join, (TextList{"192.168.1.7:1", "exec=/bin/servers"}));
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_TRUE(warnings[0].contains("linode") && !warnings[0].contains("MARK"));
  config.server.join.retry_join = {"provider=linode"};
  EXPECT_FALSE(prepare_joins(config, &machine, warnings).ok());
}

TEST(Config, WhereItListensOnAMachine) {
  const std::vector<device::Interface> machine = {{"eth0", true, false, {{"192.168.1.7", 24}}}, {"lo", true, true, {{"127.0.0.1", 8}}}};
  EXPECT_TRUE(check_listens("", machine).ok());
  for (const char* here : {"0.0.0.0", "::", "[::]", "localhost", "127.0.0.2", "192.168.1.7", "{{ GetInterfaceIP \\\"eth0\\\" }}"}) {
    const Result<> found = check_listens(std::string("bind_addr = \"") + here + "\"", machine);
    EXPECT_TRUE(found.ok()) << here << ": " << found.error().message();
  }
  EXPECT_EQ(check_listens("bind_addr = \"192.0.2.77\"", machine).error().message(), "192.0.2.77 is no address of this machine");
  EXPECT_EQ(check_listens("addresses {\n  http = \"{{ GetInterfaceIP \\\"eth7\\\" }}\"\n}", machine).error().message(), "addresses.http: {{ GetInterfaceIP \"eth7\" }}: no interface of this machine has such an address");
}

TEST(Config, AppliancesBlocks) {
  for (const char* fit : {"", "acl {\n  enabled = true\n}", "log_level = \"DEBUG\"", "data_dir = \"/data/agent\"", "client {\n  enabled = false\n}",
                          "server {\n  enabled = false\n}\nclient {\n  servers = [\"10.0.0.1\"]\n}", "server {\n  bootstrap_expect = 3\n}"}) EXPECT_TRUE(check_text("machine.hcl", fit).ok()) << fit;
  const std::pair<const char*, const char*> faulty[] = {{"clinet {}", "clinet"},
                                                        {"server {\n  encrypt = \"abc\"\n}", "server.encrypt"},
                                                        {"server {\n  suspect_after = 4\n}", "server.suspect_after"},
                                                        {"machine_api = \"yes\"", "machine_api"},
                                                        {"server { identity_algorithm = \"HS256\" }", "expected EdDSA or RS256"},
                                                        {"log_level = \"LOUD\"", "LOUD"},
                                                        {"client {\n  enabled = false\n}\nserver {\n  enabled = false\n}", "either server, client"},
                                                        {"server {\n  retry_join = [\"10.0.0.1:x\"]\n}", "\"x\" is no port"},
                                                        {"data_dir = \"/opt/nomad/data\"", "data_dir \"/opt/nomad/data\" cannot be written on an appliance"},
                                                        {"client {\n  alloc_dir = \"/srv\"\n}", "client.alloc_dir"}};
  for (const auto& [text, why] : faulty) {
    const Result<> checked = check_text("machine.hcl", text);
    ASSERT_FALSE(checked.ok()) << text;
    EXPECT_NE(checked.error().message().find(why), std::string::npos) << checked.error().message();
    EXPECT_NE(checked.error().message().find("machine.hcl"), std::string::npos) << checked.error().message();
  }
}

TEST(ClientOptions, Table) {
  using Names = ClientOptions::Names;
  ClientOptions none = read_client_options({});
  EXPECT_TRUE(none.allows_driver("exec") && none.allows_driver("raw_exec"));
  EXPECT_FALSE(none.denied_env || none.raw_exec);
  EXPECT_TRUE(none.denied_users.contains("root"));
  EXPECT_TRUE(read_client_options({{"user.denylist", ""}}).denied_users.empty());
  ClientOptions some = read_client_options({{"driver.raw_exec.enable", "1"}, {"driver.whitelist", "exec, raw_exec"}, {"driver.denylist", "raw_exec"},
                                            {"user.denylist", "admin"}, {"user.checked_drivers", "exec,raw_exec"}, {"env.blacklist", "A,B"}, {"driver.docker.x", "1"}});
  EXPECT_TRUE(some.raw_exec && some.allows_driver("exec"));
  EXPECT_FALSE(some.allows_driver("raw_exec") || some.allows_driver("mock_driver"));
  EXPECT_EQ(some.denied_users, Names{"admin"});
  EXPECT_EQ(some.checked_drivers, (Names{"exec", "raw_exec"}));
  EXPECT_EQ(some.denied_env, (Names{"A", "B"}));
  EXPECT_EQ(some.unknown, std::vector<std::string>{"driver.docker.x"});
  EXPECT_TRUE(read_client_options({{"driver.allowlist", ""}}).allows_driver("exec"));
}

TEST(Config, DirectoriesAreReadInOrder) {
  EXPECT_EQ(config_files_of({"b.hcl", "a.json", "x.txt", ".hidden.hcl", "c.hcl~", "#d.hcl#"}),
            (std::vector<std::string>{"a.json", "b.hcl"}));
}

TEST(Config, ReloadTellsWhatChanges) {
  AgentConfig before = load_texts({kHcl}).config, after = before;
  EXPECT_TRUE(compare(before, after).empty());
  after.log_level = "INFO";
  after.client.meta.erase("rack");
  after.client.node_class = "gpu";
  after.server.encrypt = Secret("other");
  after.plugins.erase("docker");
  Changes changes = compare(before, after);
  EXPECT_EQ(changes.applied, (std::vector<std::string>{"client.meta.rack", "log_level"}));
  EXPECT_NE(std::ranges::find(changes.need_restart, "server.encrypt"), changes.need_restart.end());
  EXPECT_NE(std::ranges::find(changes.need_restart, "client.node_class"), changes.need_restart.end());
  EXPECT_EQ(changes.need_restart.size(), 7u);
}

// The part of the JSON text behind a key; keys are in the order of the answer.
std::string behind(const std::string& text, const std::string& key) {
  const size_t at = text.find("\"" + key + "\":");
  return at == std::string::npos ? "no " + key : text.substr(at + key.size() + 3, 60);
}

TEST(Config, ShowsWhatNomadShowsForUnchangedSettings) {
  const std::string text = show_as_nomad({}, {});
  const std::string_view expected[][2] = {
      {"NodeGCThreshold", "\"\","},       {"RaftMultiplier", "null,"},         {"PolicyTTL", "30000000000,"},
      {"Consuls", "[{\"Addr\":"},         {"VerifySSL", "true"},              {"Drain", "null,"},
      {"HostVolumes", "null,"},           {"Plugins", "null,"},                {"KeyLoader", "{},"},
      {"CNIPath", "\"/opt/cni/bin:"},      {"DefaultSchedulerConfig", "null,"}, {"DevMode", "false,"},
      {"ServerJoin", "{\"RetryInterval\":30000000000,"}};
  for (const auto& [key, start] : expected) EXPECT_TRUE(behind(text, std::string(key)).starts_with(start)) << key << ": " << behind(text, std::string(key));
  EXPECT_FALSE(text.contains("\"Deadline\""));
}

TEST(Config, ShowsWhatFilesSay) {
  const Loaded loaded = load_texts({R"(
name = "n1"
server { node_gc_threshold = "48h", heartbeat_grace = "20s", encrypt = "c2VjcmV0", plan_rejection_tracker { node_window = "10m" } }
client {
  host_volume "data" { path = "/srv" }
  drain_on_shutdown { deadline = "5m" }
  template { wait { min = "1s" } }
}
consul { address = "10.0.0.1:8500", token = "hush", tags = ["a"] }
rpc { accept_backlog = 9 }
telemetry { circonus_api_token = "hush" }
plugin "raw_exec" { config { enabled = true } }
)"});
  EXPECT_EQ(loaded.error, "");
  const std::string text = show_as_nomad(loaded.config, {.dev = true, .paths = {"x"}, .files = {"x/a.hcl"}});
  const std::string_view expected[][2] = {
      {"NodeName", "\"n1\""},
      {"NodeGCThreshold", "\"48h0m0s\""},
      {"HeartbeatGrace", "20000000000,"},
      {"NodeWindow", "600000000000}"},
      {"HostVolumes", "[{\"Name\":\"data\",\"Path\":\"/srv\",\"ReadOnly\":false}]"},
      {"Drain", "{\"Deadline\":\"5m0s\",\"Force\":false,"},
      {"Min", "1000000000,"},
      {"Addr", "\"10.0.0.1:8500\""},
      {"Tags", "[\"a\"]"},
      {"AcceptBacklog", "9,"},
      {"CirconusAPIToken", "\"<redacted>\""},
      {"Plugins", "[{\"Name\":\"raw_exec\",\"Args\":null,\"Config\":{\"enabled\":tr"},
      {"Files", "[\"x/a.hcl\"]"}};
  for (const auto& [key, start] : expected) EXPECT_TRUE(behind(text, std::string(key)).starts_with(start)) << key << ": " << behind(text, std::string(key));
  EXPECT_FALSE(text.contains("hush") || text.contains("c2VjcmV0"));
}

}  // namespace
}  // namespace steppe::config
