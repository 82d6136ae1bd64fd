// A service's process, with its environment, health check, limits and privileges.
#include <algorithm>
#include <cmath>
#include <format>

#include "agent/compose/service.h"
#include "agent/model/devices/device_files.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using namespace std::chrono_literals;

constexpr size_t kMaxWords = 1000;
constexpr int64_t kReservedMegabytes = 64, kLeastMegabytes = 10;
constexpr std::string_view kByWeight = "tasks share the processors by weight", kNoSwap = "containers do not swap";

constexpr Keys::Reason kWithoutEffect[] = {{"annotations", "nothing reads them"},
                                           {"attach", "`up` shows no output; `compose logs` does"},
                                           {"blkio_config", "disks are not throttled"},
                                           {"cgroup_parent", "the agent owns the cgroups of its tasks"},
                                           {"cpu_count", kByWeight},
                                           {"cpu_percent", kByWeight},
                                           {"cpu_rt_period", kByWeight},
                                           {"cpu_rt_runtime", kByWeight},
                                           {"cpu_shares", "each service has the same weight"},
                                           {"credential_spec", "it is for Windows"},
                                           {"develop", "there is no `watch`: run `up` again"},
                                           {"isolation", "it is for Windows"},
                                           {"mem_swappiness", kNoSwap},
                                           {"memswap_limit", kNoSwap},
                                           {"oom_kill_disable", "cgroup v2 has no such setting"},
                                           {"storage_opt", "the writable layer has no size of its own"}};

constexpr Keys::Reason kRefusedKeys[] = {
    {"device_cgroup_rules", "list each device below devices"},
    {"models", "run the model's server as a service"},
    {"provider", "run it as a service with an image"},
    {"post_start", "run the command in the entrypoint, or as a service that depends on this one"},
    {"pre_start", "make it a service, and depend on it with service_completed_successfully"},
    {"pre_stop", "handle the stop_signal in the entrypoint"},
    {"use_api_socket", "a task can only read Docker's API: bind /var/run/docker.sock below volumes"}};

std::vector<std::string> config_texts(const std::vector<std::string>& texts) {
  std::vector<std::string> out(texts.size());
  std::ranges::transform(texts, out.begin(), hcl_config_text);
  return out;
}

// Returns the words of a command. Of a private text, the words that are in the file stay public.
std::vector<Node> words_of(Translator& all, const Node& command) {
  if (command.is_list() && std::ranges::all_of(command.items, &Node::is_scalar)) return command.items;
  if (!command.is_scalar()) {
    all.report.refuse(command, "write a text, or a list of texts; quote an item that has \": \"");
    return {};
  }

  const Result<Words> parts = split_words(command.text);
  if (!parts.ok()) all.report.refuse(command, parts.error().message());
  if (parts.ok() && parts->is_cut)
    all.report.note(command,
                    "no shell runs it, so it ends before its first ; & | < or >, as with Docker; write sh -c '...'");

  if (parts.ok() && parts->words.size() > kMaxWords) {
    all.report.refuse(command, std::format("a command can have {} words", kMaxWords));
    return {};
  }

  std::vector<std::string> written = split_words(command.written).value_or(Words()).words;
  std::ranges::sort(written);
  std::vector<Node> out;
  for (const std::string& word : parts.value_or(Words()).words)
    out.emplace_back(command.scalar(word)).is_private =
        command.is_private && !std::ranges::binary_search(written, word);
  return out;
}

void read_command(Translator& all, Service& service, Keys& keys) {
  const Node* entrypoint = keys.take("entrypoint");
  const Node* command = keys.take("command");
  const auto expressions_of = [&](const Node* given, std::string_view hint) {
    std::vector<std::string> out;
    if (given == nullptr) return out;

    std::vector<Node> words = words_of(all, *given);
    find_uses_in_words(all, *given, words);
    for (const Node& word : words) out.push_back(word_value(all, service, word, hint));
    return out;
  };
  std::vector<std::string> first = expressions_of(entrypoint, "entrypoint");
  const std::vector<std::string> rest = expressions_of(command, "command");

  if (entrypoint != nullptr && first.empty()) first.emplace_back("\"\"");
  if (first == std::vector<std::string>{"\"\""} && rest.empty())
    all.report.refuse(*entrypoint, "with an empty entrypoint, write the command too");
  if (!first.empty()) service.config.set("entrypoint", hcl_list(first));
  if (!rest.empty()) service.config.set("args", hcl_list(rest));
}

void read_process(Translator& all, Service& service, Keys& keys) {
  read_command(all, service, keys);
  if (const std::string user = keys.text("user"); !user.empty()) service.task.set_text("user", user);
  if (const Node* folder = keys.scalar("working_dir"); folder != nullptr && !folder->text.empty()) {
    if (!folder->text.starts_with('/')) all.report.refuse(*folder, "write an absolute path");
    service.config.set("work_dir", hcl_config_text(folder->text));
  }

  for (const auto& [key, ours] :
       {std::pair{"init", "init"}, {"tty", "tty"}, {"stdin_open", "interactive"}, {"read_only", "readonly_rootfs"}}) {
    if (keys.flag(key)) service.config.set(ours, "true");
  }
  if (const auto groups = keys.texts("group_add"); !groups.empty())
    service.config.set("group_add", hcl_list(config_texts(groups)));

  if (std::string signal = keys.text("stop_signal"); !signal.empty()) {
    std::ranges::transform(signal, signal.begin(), [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
    if (parse_int(signal).ok())
      all.report.refuse(*service.node.find("stop_signal"), "write the signal's name, such as SIGINT");
    service.task.set_text("kill_signal", signal.starts_with("SIG") ? signal : "SIG" + signal);
  }

  const Duration grace = keys.duration("stop_grace_period").value_or(10s);
  constexpr Duration kUsualLimit = 10min;
  if (grace > kUsualLimit)
    all.report.note(*service.node.find("stop_grace_period"),
                    "a node waits for its max_kill_timeout at most, by default " + format_duration(kUsualLimit));
  service.task.set_text("kill_timeout", format_duration(grace));
  service.time_to_health += grace;
}

void read_environment(Translator& all, Service& service, Keys& keys) {
  std::vector<std::pair<std::string, std::string>> entries;
  bool has_plain_names = true;
  for (const Node& entry : keys.pairs("environment")) {
    if (add_device_variable(all, service, entry) || entry.is_null()) continue;
    if (entry.key.empty()) all.report.refuse(entry, "a variable needs a name before its =");

    // `env` has no way to keep "${NOMAD_DC}" as it is, and a secret is not read again.
    Node value = entry;
    value.is_private = entry.is_private || entry.text.contains("${");
    entries.emplace_back(entry.key, value.is_private ? service.config_value(value, entry.key) : hcl_text(entry.text));
    has_plain_names = has_plain_names && is_variable_name(entry.key);
  }

  std::map<std::string, std::string> given = service.balena_variables;
  if (all.has_device_values) given["STEPPE_NODE_NAME"] = R"("${node.unique.name}")";
  for (const auto& [name, expression] : entries) given.erase(name);
  entries.insert(entries.end(), given.begin(), given.end());

  std::ranges::sort(entries);
  if (!has_plain_names) service.task.set("env", hcl_map(entries));
  HclBlock& block = service.more.emplace_back("env");
  for (size_t i = 0; has_plain_names && i < entries.size(); ++i) block.set(entries[i].first, entries[i].second);
}

// Returns Docker's Test as an expression, or "off".
std::string check_command(Translator& all, Service& service, const Node& test) {
  std::vector<Node> words =
      test.is_scalar() ? std::vector<Node>{test.derive(Node::Kind::kScalar), test} : words_of(all, test);
  if (test.is_scalar()) words[0].text = "CMD-SHELL";
  if (!words.empty() && words[0].text == "NONE") return hcl_text("off");
  if (words.size() < 2 || (words[0].text != "CMD" && words[0].text != "CMD-SHELL"))
    all.report.refuse(test, R"(write a text for a shell, or a list such as ["CMD", "pg_isready"])");

  std::vector<std::string> out;
  for (size_t i = 0; i < words.size(); ++i) {
    const bool is_stored =
        i > 0 && !words[i].text.empty() && (words[i].is_private || words[i].text.contains("${secret."));
    service.reads_secret_block = service.reads_secret_block || is_stored;
    out.push_back(hcl_text(is_stored
                               ? std::format("${{secret.compose.{}}}", service.store("healthcheck", words[i].text))
                               : words[i].text));
  }
  return "jsonencode(" + hcl_list(out) + ")";
}

void read_health(Translator& all, Service& service, Keys& service_keys) {
  Keys keys = service_keys.below("healthcheck");
  const Node* test = keys.take("test");
  const std::string command = keys.flag("disable") ? hcl_text("off")
                              : test == nullptr    ? hcl_text("image")
                                                   : check_command(all, service, *test);
  service.meta.set(job_settings::kCheck.key, command);

  const Duration interval = keys.duration("interval").value_or(0s), timeout = keys.duration("timeout").value_or(0s);
  const int64_t retries = std::clamp<int64_t>(keys.number("retries").value_or(0), 0, 1000);
  const int64_t tries = retries == 0 ? 3 : retries;
  const Duration to_fail = keys.duration("start_period").value_or(0s) + tries * (interval == 0s ? 30s : interval);
  service.time_to_health += to_fail;
  keys.no_effect({{"start_interval", "a check is tried often until it first passes"}});
  if (command == hcl_text("off")) return;

  if (test != nullptr) service.life.time_to_pass = to_fail + (timeout == 0s ? 30s : timeout);
  if (interval != 0s) service.meta.set_text(job_settings::kCheckInterval.key, format_duration(interval));
  if (timeout != 0s) service.meta.set_text(job_settings::kCheckTimeout.key, format_duration(timeout));
  if (retries != 0) service.meta.set_text(job_settings::kCheckRetries.key, std::to_string(retries));
}

// Adds the block's name to `of_all` if it asks for all GPUs.
void read_gpus(Translator& all, const Node& request, HclBlock& resources, std::set<std::string>& of_all) {
  Keys keys(request.is_scalar() ? nullptr : &request, all.report);
  const std::vector<std::string> capabilities = keys.texts("capabilities"), ids = keys.texts("device_ids");
  const std::string driver = keys.text("driver");
  const int64_t count = parse_int(keys.text("count")).value_or(0);
  keys.no_effect({{"options", "the node configures its GPUs"}});
  if (driver != "nvidia" && driver != "amd" && !driver.empty())
    all.report.refuse(request,
                      "only GPUs can be reserved: write driver: nvidia or amd, or list the device below devices");

  if (!ids.empty() && !keys.text("count").empty()) all.report.refuse(request, "give either count or device_ids");

  const std::string name = driver.empty() ? "gpu" : driver + "/gpu";
  if (of_all.contains(name)) return;

  if (ids.empty() || std::ranges::contains(ids, "all")) {
    if (count <= 0) of_all.insert(name);
    resources.add("device " + hcl_text(name)).set("count", std::to_string(std::max<int64_t>(count, 1)));
    return;
  }

  // One block takes cards of one model only. Docker also reads "0,1" as two ids, and counts NVIDIA's cards alone.
  for (const std::string& listed : ids) {
    for (const std::string_view id : split(listed, ',')) {
      resources.add("device " + hcl_text(driver.empty() ? "nvidia/gpu" : name))
          .add("constraint")
          .set("attribute", "\"${device.ids}\"")
          .set_text("operator", "set_contains")
          .set_text("value", trim(id));
    }
  }
}

void read_cpu_limit(Translator& all, Service& service, Keys& keys, Keys& limits) {
  constexpr double kMaxCores = 10'000, kUsualPeriod = 100'000;
  const auto period = static_cast<double>(keys.number("cpu_period").value_or(0));
  double cores = static_cast<double>(keys.number("cpu_quota").value_or(0)) / (period > 0 ? period : kUsualPeriod);
  for (const Node* given : {keys.scalar("cpus"), limits.scalar("cpus")}) {
    if (given == nullptr || given->text.empty()) continue;

    cores = parse_double(given->text).value_or(-1);
    if (!std::isfinite(cores) || cores < 0)
      return all.report.refuse(*given, "write a number of cores, such as 0.5 or 2");
  }
  if (cores <= 0) return;

  const int64_t percent = std::max<int64_t>(1, std::llround(std::min(cores, kMaxCores) * 100));
  service.meta.set_text(job_settings::kCpuPercent.key, std::to_string(percent));
}

void require_devices(Translator& all, Service& service) {
  const Node* devices = service.node.find("devices");
  if (devices == nullptr) return;

  std::set<std::string> names;
  for (const Node& item : devices->items) names.insert(model::listed_device_file(item.text_at("source")));
  names.erase("");

  const std::string attribute = std::format("${{attr.{}}}", model::kDeviceFilesAttribute);
  for (const std::string& name : names) {
    // A plan does not tell which of them is missing, so one need names all.
    const std::string text = devices->say("needs a node that has /dev/" + name);
    const auto need = std::ranges::find(all.out.needs, attribute, &Need::attribute);
    if (need == all.out.needs.end()) all.out.needs.push_back({attribute, text});
    else need->text += "\n" + text;

    service.more.emplace_back("constraint")
        .set("attribute", std::format("\"{}\"", attribute))
        .set_text("operator", "set_contains")
        .set_text("value", name);
  }
}

void read_resources(Translator& all, Service& service, Keys& keys, Keys& deploy) {
  Keys asked = deploy.below("resources"), limits = asked.below("limits"), reservations = asked.below("reservations");
  const auto megabytes = [](std::optional<Bytes> one, std::optional<Bytes> other) {
    const uint64_t bytes = one.value_or(other.value_or(Bytes())).count;
    return bytes == 0 ? 0 : std::max(kLeastMegabytes, static_cast<int64_t>((bytes + (1 << 20) - 1) >> 20));
  };
  const int64_t limit = megabytes(limits.size("memory"), keys.size("mem_limit"));
  const int64_t reserved = megabytes(reservations.size("memory"), keys.size("mem_reservation"));

  // A limit is no reservation: Docker runs services whose limits add up to more than the host has.
  const int64_t memory = std::min(reserved == 0 ? kReservedMegabytes : reserved, limit == 0 ? INT64_MAX : limit);
  HclBlock& resources = service.more.emplace_back("resources");
  resources.set("memory", std::to_string(memory));
  if (limit != memory) resources.set("memory_max", std::to_string(limit == 0 ? -1 : limit));

  std::set<std::string> of_all;
  for (const Node& request : reservations.list("devices")) read_gpus(all, request, resources, of_all);
  if (const Node* gpus = keys.take("gpus")) {
    for (const Node& request : gpus->is_list() ? std::span(gpus->items) : std::span(gpus, 1))
      read_gpus(all, request, resources, of_all);
  }
  if (service.wants_gpu && service.node.find("gpus") == nullptr) resources.add("device \"gpu\"").set("count", "1");
  if (!of_all.empty()) service.meta.set_text(job_settings::kAllDevices.key, join({of_all.begin(), of_all.end()}, ", "));

  const int64_t pids = limits.number("pids").value_or(keys.number("pids_limit").value_or(0));
  if (pids > 0) service.config.set("pids_limit", std::to_string(pids));
  read_cpu_limit(all, service, keys, limits);
  reservations.no_effect({{"cpus", kByWeight}, {"generic_resources", "it is for Swarm"}});
}

void read_limits(Translator& all, Service& service, Keys& keys) {
  if (const std::string cores = keys.text("cpuset"); !cores.empty()) service.config.set_text("cpuset_cpus", cores);
  if (const auto size = keys.size("shm_size")) service.config.set("shm_size", std::to_string(size->count));

  const int64_t score = keys.number("oom_score_adj").value_or(0);
  if (score > 0) service.config.set("oom_score_adj", std::to_string(score));
  if (score < 0) all.report.no_effect(*service.node.find("oom_score_adj"), "a task cannot lower its score");

  std::vector<std::pair<std::string, std::string>> limits, sysctls;
  for (const Node& entry : keys.entries("ulimits")) {
    Keys both(entry.is_scalar() ? nullptr : &entry, all.report);
    limits.emplace_back(entry.key,
                        hcl_text(entry.is_scalar() ? entry.text : both.text("soft") + ":" + both.text("hard")));
  }
  for (const Node& entry : keys.pairs("sysctls")) sysctls.emplace_back(entry.key, hcl_config_text(entry.text));
  if (!limits.empty()) service.config.set("ulimit", hcl_map(limits));
  if (!sysctls.empty()) service.config.set("sysctl", hcl_map(sysctls));
}

void read_replicas(Translator& all, Service& service, Keys& keys, Keys& deploy) {
  service.replicas = deploy.number("replicas").value_or(keys.number("scale").value_or(1));
  if (service.replicas < 0 || service.replicas > 1000)
    all.report.refuse(service.node, "it can have 0 to 1000 replicas");

  constexpr std::string_view kSwarm = "it is for Swarm";
  if (const Node* mode = deploy.scalar("mode"); mode != nullptr && mode->text != "replicated")
    all.report.no_effect(*mode, "`every_node` in `x-steppe` runs the whole project on each node");
  deploy.no_effect({{"endpoint_mode", kSwarm},
                    {"labels", kSwarm},
                    {"rollback_config", kSwarm},
                    {"placement", "the project runs on one node; `node_pool` in `x-steppe` chooses among which"}});
}

void read_capabilities(Translator& all, Service& service, Keys& keys, bool is_privileged) {
  constexpr std::string_view kUsual[] = {"audit_write", "chown",  "dac_override",     "fowner",  "fsetid",
                                         "kill",        "mknod",  "net_bind_service", "setfcap", "setgid",
                                         "setpcap",     "setuid", "sys_chroot"};
  std::vector<std::string> unusual;
  for (const char* key : {"cap_add", "cap_drop"}) {
    std::vector<std::string> names = keys.texts(key);
    for (std::string& name : names) {
      name = lower(name).substr(lower(name).starts_with("cap_") ? 4 : 0);
      if (key == std::string_view("cap_add") && !std::ranges::contains(kUsual, name)) unusual.push_back(name);
    }
    if (!names.empty()) service.config.set(key, hcl_list(config_texts(names)));
  }
  if (unusual.empty() || is_privileged) return;

  const std::string attribute = "${attr.driver.docker.allow_caps}";
  all.out.needs.push_back(
      {attribute, service.node.find("cap_add")->say(
                      std::format("needs a node whose plugin \"docker\" has {} in allow_caps", join(unusual, ", ")))});
  service.more.emplace_back("constraint")
      .set("attribute", "\"" + attribute + "\"")
      .set_text("operator", "set_contains")
      .set_text("value", join(unusual, ","));
}

void read_security_options(Translator& all, Service& service, Keys& keys) {
  std::vector<std::string> kept;
  for (const Node& item : keys.list("security_opt")) {
    std::string option = item.text;
    std::ranges::replace(option, ':', '=');
    if (option == "seccomp=unconfined") all.need(service, item, Permission::kPrivileged);

    if (option.starts_with("no-new-privileges") || option == "seccomp=unconfined") kept.push_back(option);
    else if (option.starts_with("label=") || option == "apparmor=unconfined")
      all.report.no_effect(item, "containers have no SELinux label and no AppArmor profile");
    else all.report.refuse(item, "only no-new-privileges and seccomp=unconfined can be set: remove it");
  }
  if (!kept.empty()) service.config.set("security_opt", hcl_list(config_texts(kept)));
}

void read_privileges(Translator& all, Service& service, Keys& keys) {
  const bool is_privileged = keys.flag("privileged");
  if (is_privileged) {
    service.config.set("privileged", "true");
    all.need(service, *service.node.find("privileged"), Permission::kPrivileged);
  }
  read_capabilities(all, service, keys, is_privileged);
  read_security_options(all, service, keys);

  for (const auto& [key, ours] : {std::pair{"pid", "pid_mode"},
                                  {"ipc", "ipc_mode"},
                                  {"uts", "uts_mode"},
                                  {"cgroup", "cgroupns"},
                                  {"userns_mode", "userns_mode"}}) {
    const Node* mode = keys.scalar(key);
    if (mode == nullptr || mode->text.empty() || mode->text == "private" || mode->text == "shareable") continue;

    if (mode->text != "host") all.report.refuse(*mode, "services share only their network: write host, or remove it");
    else if (mode->key == "pid" || mode->key == "ipc") all.need(service, *mode, Permission::kPrivileged);
    service.config.set_text(ours, "host");
  }

  if (const Node* runtime = keys.scalar("runtime");
      runtime != nullptr && runtime->text != "runc" && runtime->text != "crun") {
    if (runtime->text != "nvidia")
      all.report.refuse(*runtime, "containers run on Steppe's own runtime: write runc or nvidia, or remove it");
    service.config.set_text("runtime", "nvidia");
  }
}

void read_logging(Translator& all, Service& service, Keys& service_keys) {
  Keys keys = service_keys.below("logging");
  const std::string driver = keys.text("driver");
  const std::span<const Node> options = keys.pairs("options");
  if (driver != "syslog" && driver != "loki") {
    if (!driver.empty() || !options.empty())
      all.report.no_effect(*service.node.find("logging"),
                           "output goes to the allocation's log files, which are rotated");
    return;
  }

  std::vector<std::pair<std::string, std::string>> entries;
  for (const Node& entry : options) entries.emplace_back(entry.key, service.config_value(entry, entry.key));
  service.config.add("logging").set_text("type", driver).set("config", hcl_map(entries));
}

}  // namespace

void read_task(Translator& all, Service& service, Keys& keys) {
  read_process(all, service, keys);
  read_environment(all, service, keys);
  add_device_template(all, service);
  read_health(all, service, keys);

  Keys deploy = keys.below("deploy");
  read_resources(all, service, keys, deploy);
  read_life_cycle(all, service, keys, deploy);
  read_replicas(all, service, keys, deploy);
  require_devices(all, service);
  read_limits(all, service, keys);
  read_privileges(all, service, keys);
  read_logging(all, service, keys);
  keys.no_effect(kWithoutEffect);
  keys.refuse(kRefusedKeys);
}

}  // namespace steppe::compose
