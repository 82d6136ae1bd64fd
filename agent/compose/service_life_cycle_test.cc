// Restarts, updates, limits, networks and ports, as the job has them.
#include <gmock/gmock.h>

#include "agent/compose/translate.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

class LoneFile final : public Files {
 public:
  explicit LoneFile(std::string text) : text_(std::move(text)) {}

  Result<std::string> read(const std::string& path) override {
    if (!is_file(path)) return {Code::kNotFound, path + " is missing"};
    return text_;
  }
  Kind kind(const std::string& path) override { return path == "/shop/compose.yaml" ? Kind::kFile : Kind::kMissing; }

 private:
  const std::string text_;
};

// The job and the notes with single spaces and without quotes, or the refusals.
std::string outcome_of_keys(const std::string& keys) {
  LoneFile file("services:\n  a:\n    image: a\n    " + keys + "\n");
  const Project project = load_project({.working_directory = "/shop"}, file).value();
  const Result<Translation> done = translate(project, {}, file);
  if (!done.ok()) return done.error().message();
  EXPECT_TRUE(jobspec::parse("job", done->job_text, {}).ok()) << done->job_text;

  std::string out;
  for (const char c : done->job_text + join(done->notes, "\n")) {
    const bool is_space = c == ' ' || c == '\n';
    if (c != '"' && !(is_space && out.ends_with(' '))) out += is_space ? ' ' : c;
  }
  return out;
}

struct KeyOutcome {
  const char* keys;
  const char* has;
  const char* lacks = "no effect";
};

constexpr KeyOutcome kKeyOutcomes[] = {
    {"", "steppe_completes = true"},
    {"", "mode = fail } reschedule { attempts = 0"},
    {"", "restart { attempts = 10"},
    {"restart: on-failure", "steppe_completes = true", "mode = fail"},
    {"restart: always", "mode = delay", "steppe_completes"},
    {"restart: 'no'", "restart { attempts = 0"},
    {"restart: on-failure:2", "restart { attempts = 2"},
    {"restart: on-failure:0", "steppe_completes", "mode = fail"},
    {"restart: always\n    deploy: {restart_policy: {condition: on-failure, max_attempts: 4}}", "attempts = 4"},
    {"deploy: {restart_policy: {condition: often}}", "write none, on-failure or any"},
    {"healthcheck: {test: x, interval: 20s, retries: 5, timeout: 5s}", "steppe_check_deadline = 1m45s"},

    {"deploy: {replicas: 3, update_config: {parallelism: 0, delay: 9s}}", "max_parallel = 3 min_healthy_time = 9s"},
    {"\nx-steppe: {every_node: true, update_config: {parallelism: 5, monitor: 9s, failure_action: rollback}}",
     "max_parallel = 5 min_healthy_time = 9s auto_revert = true"},
    {"deploy: {update_config: {parallelism: 2}}\nx-steppe: {every_node: true, update_config: {parallelism: 5}}",
     "max_parallel = 2"},
    {"\nx-steppe: {update_config: {order: start-first}}", "move it to the deploy.update_config"},
    {"\nx-steppe: {probation: 1h}", "steppe_probation = 1h"},
    {"deploy: {update_config: {failure_action: rollback}}", "auto_revert = true"},
    {"deploy: {update_config: {failure_action: pause}}", "steppe_revert = off"},
    {"deploy: {update_config: {order: start-first}}", "canary = 1 auto_promote = true"},
    {"deploy: {update_config: {order: start-first}}\n    ports: ['80:80']", "cannot share a port", "canary"},
    {"deploy: {update_config: {order: start-first}}\n    volumes: [/data]", "would write to its volume", "canary"},

    {"cpus: 1.5", "steppe_cpu_percent = 150"},
    {"cpu_quota: 25000", "steppe_cpu_percent = 25"},
    {"deploy: {resources: {limits: {cpus: '0.001'}}}", "steppe_cpu_percent = 1 "},
    {"cpus: many", "write a number of cores"},
    {"gpus: all", "steppe_all_devices = gpu"},
    {"gpus: [{count: 2}]", "count = 2", "steppe_all_devices"},
    {"gpus: [{device_ids: ['1', GPU-a]}]", "set_contains value = GPU-a", "steppe_all_devices"},
    {"gpus: [{device_ids: ['0,2']}]", "set_contains value = 2"},
    {"gpus: [{device_ids: ['0']}]", "nvidia/gpu"},
    {"gpus: [{device_ids: ['1'], count: 1}]", "either count or device_ids"},
    {"devices: [/dev/dri/card0, /dev/net/tun]", "set_contains value = dri", "value = net"},

    {"ports: ['127.0.0.1:81:80']", "steppe_ports = 127.0.0.1:port_81:80/tcp"},
    {"ports: ['127.0.0.1:81:80']\n    labels: {steppe.https: a.test}", "port = to_80"},
    {"ports: ['53:54', '53:55/udp']", "port_53:54/tcp, port_53:55/udp"},
    {"ports: ['53:54']\n  b: {image: b, ports: ['53:55/udp']}", "steppe_ports = port_53:55/udp", "to = 55"},
    {"ports: ['53:54']\n  b: {image: b, ports: ['53:55']}", "a has port 53 of the node"},
    {"ports: ['53:54']\n  b: {image: b, ports: ['53:55'], x-steppe: {address: 10.0.0.9}}", "static = 53 to = 55"},
    {"ports: ['53:54']\n    x-steppe: &x {address: 10.0.0.9}\n  b: {image: b, ports: ['53:55/udp'], x-steppe: *x}",
     "static = 53 to = 55"},
    {"ports: ['53:54']\n    x-steppe: &x {address: 10.0.0.9}\n  b: {image: b, ports: ['53:55'], x-steppe: *x}",
     "a has port 53 of 10.0.0.9"},
    {"ports: ['80:80']\n    x-steppe: {address: 10.0.0.9}\n    deploy: {update_config: {order: start-first}}",
     "canary = 1"},
    {"ports: ['1000-1300:1000-1300/udp']", "static = 1300", "steppe_ports"},

    {"networks: [n]\nnetworks: {n: {external: true}}", "steppe_shared_networks = n:n"},
    {"\nnetworks: {default: {external: {name: edge}}}", "steppe_shared_networks = default:edge"},
    {"networks: [n]\n    ports: ['80:80']\nnetworks: {n: {internal: true}}", "steppe_internal = true", "static"},
    {"networks: [n]\nnetworks: {n: {external: true, name: host}}", "mode = host", "steppe_shared_networks"},
    {"networks: [n, default]\nnetworks: {n: {internal: true}}", "steppe_networks", "steppe_internal"},
};

TEST(DockerBehaviour, KeysBecomeSettings) {
  for (const KeyOutcome& row : kKeyOutcomes) {
    const std::string outcome = outcome_of_keys(row.keys);
    EXPECT_THAT(outcome, testing::HasSubstr(row.has)) << row.keys;
    EXPECT_THAT(outcome, testing::Not(testing::HasSubstr(row.lacks))) << row.keys;
  }
}

}  // namespace
}  // namespace steppe::compose
