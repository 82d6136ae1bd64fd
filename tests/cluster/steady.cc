#include "tests/cluster/steady.h"

#include <format>

#include "agent/client/services/service_host.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/services/catalog/catalog.h"
#include "agent/services/proxy/sidecar_command.h"
#include "init/base/assert.h"
#include "tests/cluster/faults.h"
#include "tests/cluster/whole_client.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

constexpr int kInstances = 2;  // of each of the two jobs
constexpr Duration kBetweenLooks = 50ms;

// Its template lists the service `other`, its own task's service and a key. A change restarts the task at once.
schema::JobRegisterRequest steady_job(std::string_view name, std::string_view other) {
  constexpr std::string_view kJob = R"(
    {"Job": {"ID": "NAME", "Name": "NAME", "Type": "service", "TaskGroups": [{
    "Name": "steady", "Count": 2, "Update": {"MaxParallel": 0},
    "Disconnect": {"LostAfter": 864000000000000, "Replace": false},
    "Networks": [{"Mode": "bridge", "DynamicPorts": [{"Label": "http"}]}],
    "Services": [{"Name": "NAME", "PortLabel": "http",
      "Checks": [{"Type": "tcp", "Interval": 5000000000, "Timeout": 2000000000}],
      "Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "OTHER", "LocalBindPort": 80}]}}}}],
    "Tasks": [{"Name": "main", "Driver": "mock", "Services": [{"Name": "NAME-peer", "PortLabel": "http"}],
      "Templates": [{"DestPath": "local/out", "Splay": 1000000, "EmbeddedTmpl":
        "{{ key `word` }} {{ len (service `OTHER`) }} {{ len (service `NAME-peer`) }}"}]}]}]}})";

  std::string text(kJob);
  for (const auto& [mark, value] : {std::pair{std::string_view("NAME"), name}, {"OTHER", other}}) {
    for (size_t at = 0; (at = text.find(mark)) != std::string::npos;) text.replace(at, mark.size(), value);
  }

  schema::JobRegisterRequest request;
  const Result<> read = schema::read_json(text, &request);
  STEPPE_ASSERT(read.ok());
  return request;
}

// Until a leader has taken it.
template <Method M>
void insist(World& world, const auto& request) {
  for (int tries = 0; tries < 300; ++tries) {
    SimServer* leader = world.leader();
    if (leader != nullptr && leader->call<M>(request).ok()) return;
    world.loop.run_for(1s);
  }
  world.violate("no leader takes a write in a calm cluster");
}

void write_word(World& world, const std::string& word) {
  schema::KvWriteRequest request;
  request.set_key("word");
  request.set_value(word);
  insist<Method::kKvWrite>(world, request);
}

void submit_stack(World& world) {
  for (const auto& [source, action] : {std::pair{"*", "deny"}, {"api", "allow"}, {"web", "allow"}}) {
    schema::IntentionWriteRequest intention;
    intention.set_source(source);
    intention.set_destination("*");
    intention.set_action(action);
    insist<Method::kIntentionApply>(world, intention);
  }

  write_word(world, "first");
  insist<Method::kJobRegister>(world, steady_job("api", "web"));
  insist<Method::kJobRegister>(world, steady_job("web", "api"));
}

// Each of the next four says what is wrong, or nothing.
std::string fault_of_copy(const catalog::Catalog& copy) {
  for (const char* name : {"api", "web", "api-peer", "web-peer", "api-sidecar-proxy", "web-sidecar-proxy"}) {
    const auto passing = std::ranges::count(copy.named(name), catalog::kPassing, &catalog::Endpoint::status);
    if (passing != kInstances) return std::format("its copy has {} passing instances of {}", passing, name);
  }
  return "";
}

std::string fault_of_routes(const std::string& text) {
  schema::SidecarRoutes routes;
  if (!schema::read_json(text, &routes).ok() || routes.upstreams_size() != 1) return "a sidecar has no routes";
  if (routes.upstreams(0).endpoints_size() != kInstances) return "a sidecar lacks an instance";

  const auto caller = routes.sources().find(routes.upstreams(0).service());
  if (caller == routes.sources().end() || !caller->second) return "a sidecar denies what intentions allow";
  return routes.other_sources() ? "a sidecar allows what intentions deny" : "";
}

std::string fault_of_node(World& world, SimNode& node, const std::string& word) {
  WholeClient& client = *node.whole_client();
  const catalog::Catalog* copy = client.services() == nullptr ? nullptr : client.services()->last_known_catalog();
  if (std::string fault = copy == nullptr ? "" : fault_of_copy(*copy); !fault.empty()) return fault;

  for (const auto& [alloc, process] : world.ground.running()) {
    if (process.node != node.ip() || alloc.contains('/')) continue;

    const std::string rendered = client.alloc_file(alloc + "/main/local/out");
    if (rendered != std::format("{0} {1} {1}", word, kInstances)) return std::format("a template is \"{}\"", rendered);

    const std::string routes = std::format("{}/connect-proxy-{}/{}", alloc, process.job, proxy::kRoutesFile);
    if (std::string fault = fault_of_routes(client.alloc_file(routes)); !fault.empty()) return fault;
  }
  return "";
}

std::string fault_of_stack(World& world, const std::string& word) {
  for (const auto& node : world.nodes) {
    if (const std::string fault = fault_of_node(world, *node, word); !fault.empty())
      return std::format("on {}, {}", node->ip(), fault);
  }

  constexpr size_t kTasks = size_t{4} * kInstances;  // with their sidecars
  const size_t tasks = world.ground.running().size();
  return tasks == kTasks ? world.ground.violation() : std::format("{} of {} tasks run", tasks, kTasks);
}

// Also gives each node the time to write its copy.
void await_stack(World& world, const std::string& word) {
  constexpr int kQuietSeconds = 15, kMostSeconds = 120;
  std::string fault;
  for (int second = 0, quiet = 0; second < kMostSeconds && world.violation.empty(); ++second) {
    world.loop.run_for(1s);
    fault = fault_of_stack(world, word);
    quiet = fault.empty() ? quiet + 1 : 0;
    if (quiet == kQuietSeconds) return;
  }
  world.violate(std::format("the jobs do not settle on the {} word: {}", word, fault));
}

void watch_stack(World& world, Duration time) {
  const uint64_t begun = world.ground.begun();
  for (const MonoTime end = world.loop.now() + time; world.loop.now() < end && world.violation.empty();) {
    world.loop.run_for(world.storm ? kBetweenLooks : 5 * kBetweenLooks);
    if (const std::string fault = fault_of_stack(world, "first"); !fault.empty()) world.violate(fault);
    if (world.ground.begun() != begun) world.violate("a task has restarted without a cause");
  }
}

// What makes a node register again, and what restarts its agent at once.
io::Task<void> disturb_nodes(World& world) {
  while (true) {
    (void)co_await io::sleep_for(world.loop, std::chrono::milliseconds(world.rng.below(12'000)), {});
    if (!world.storm) co_return;

    SimNode& node = *world.nodes[world.rng.below(world.nodes.size())];
    if (node.client() == nullptr || !node.client()->ready()) continue;

    ++world.faults;
    if (world.rng.chance(1, 2)) {
      world.tell(node.ip() + " registers again");
      node.whole_client()->services()->attributes_changed();
    } else {
      world.tell(node.ip() + " is killed and started at once");
      node.end(End::kKilled);
      world.boot(node);
    }
  }
}

}  // namespace

SeedReport run_steady_seed(World::Options options) {
  options.steady = true;
  World world(options);
  Faults faults(world);
  size_t running = 0;
  const auto begin = [&](io::Task<void> task) {
    ++running;
    io::start_root(world.loop, std::move(task), [&running] { --running; });
  };

  faults.heal();
  begin(faults.supervise());
  const auto is_ready = [](const auto& node) { return node->client() != nullptr && node->client()->ready(); };
  world.loop.run_until([&] { return std::ranges::all_of(world.nodes, is_ready); }, 5min);
  submit_stack(world);
  await_stack(world, "first");

  world.tell("the jobs have settled");
  begin(faults.rage());
  begin(disturb_nodes(world));
  watch_stack(world, 40s + std::chrono::seconds(world.rng.below(60)));

  world.storm = false;
  faults.heal();
  world.tell("the storm is over");
  watch_stack(world, 45s);
  if (world.violation.empty()) write_word(world, "second");
  await_stack(world, "second");

  SeedReport report{.violation = world.violation,
                    .story = world.story(),
                    .trace = world.trace,
                    .faults = world.faults,
                    .tasks = world.ground.begun()};
  faults.over = true;
  const bool ended = world.loop.run_until([&] { return running == 0; }, 10min);
  STEPPE_ASSERT(ended);
  return report;
}

}  // namespace steppe::cluster
