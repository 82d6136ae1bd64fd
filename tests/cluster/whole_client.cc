#include "tests/cluster/whole_client.h"

#include <cstdlib>
#include <fstream>

#include "agent/client/backups/node_backups.h"
#include "agent/client/services/service_host.h"
#include "agent/client/standby/standby_orders.h"
#include "agent/client/volumes/volume_host.h"
#include "agent/model/edge.h"
#include "agent/model/groups/together.h"
#include "agent/model/node_addresses.h"
#include "agent/schema/node.pb.h"
#include "init/base/assert.h"
#include "init/io/child.h"
#include "init/sys/kernel/host_file.h"
#include "tests/cluster/ledger.h"
#include "tests/cluster/sim_device.h"
#include "tests/cluster/sim_networks.h"

namespace steppe::cluster {
namespace {

namespace fs = std::filesystem;

class NoArtifacts final : public client::ArtifactFetcher {
 public:
  io::Task<Result<Notes>> fetch(const kernel::Beneath&, Request, io::Deadline) override {
    co_return Error(Code::kUnsupported, "no artifacts in simulation");
  }
};

bool take_address(const SimDevice& device, schema::Node& node) {
  schema::NodeNetworkAddress& address = *node.mutable_node_resources()->mutable_node_networks(0)->mutable_addresses(0);
  (*node.mutable_attributes())[std::string(model::kAddressesAttribute)] = device.address;
  return std::exchange(*address.mutable_address(), device.address) != device.address;
}

class NoProcesses final : public io::Processes {
 public:
  Result<std::unique_ptr<io::Child>> spawn(const io::SpawnOptions&) override {
    return Error(Code::kUnsupported, "no processes in simulation");
  }
};

}  // namespace

// Linked in place of the product's (CMakeLists.txt).
Result<> mount_nothing(const kernel::Beneath&, std::string_view, Bytes, uint32_t) asm(
    "__wrap__ZN6steppe6kernel11mount_tmpfsERKNS0_7BeneathESt17basic_string_viewIcSt11char_traitsIcEENS_5BytesEj");
Result<> mount_nothing(const kernel::Beneath&, std::string_view, Bytes, uint32_t) { return {}; }
std::unique_ptr<io::Processes> start_nothing(io::Loop&) asm("__wrap__ZN6steppe2io20make_posix_processesERNS0_4LoopE");
std::unique_ptr<io::Processes> start_nothing(io::Loop&) { return std::make_unique<NoProcesses>(); }

struct WholeClient::Program {
  std::unique_ptr<drivers::Driver> driver, sidecar_driver, container_driver;
  client::DriverTable drivers;
  NoArtifacts artifacts;
  std::unique_ptr<client::NodeNetworks> networks;
  std::unique_ptr<client::ServiceHost> services;
  std::unique_ptr<client::VolumeHost> volumes;
  std::unique_ptr<client::StandbyOrders> standby;
  std::unique_ptr<client::NodeBackups> backups;
  std::unique_ptr<client::Client> client;
};

WholeClient::WholeClient(SimNode& machine, Rng& rng, Ground& ground, const client::NodeIdentity& identity)
    : machine_(machine), rng_(rng), tasks_(machine, rng, ground) {
  std::string name = fs::temp_directory_path() / "steppe-sim-XXXXXX";
  STEPPE_ASSERT(mkdtemp(name.data()) != nullptr);
  base_ = name;
  fs::create_directories(folder() / "state");
  fs::create_directories(folder() / "alloc");
  std::ofstream(folder() / "state/identity") << client::encode_node(identity);
}

WholeClient::~WholeClient() {
  std::error_code ignored;
  fs::remove_all(base_, ignored);
}

void WholeClient::add_services(Program& program, endpoint::Caller& caller, const log::Logger& logger,
                               schema::Node& node) {
  program.sidecar_driver = tasks_.driver("connect");
  program.drivers["connect"] = program.sidecar_driver.get();
  const schema::DriverInfo healthy = node.drivers().at("mock");
  (*node.mutable_drivers())["connect"] = healthy;
  (*node.mutable_attributes())["unique.network.ip-address"] = machine_.ip();
  node.mutable_node_resources()->add_node_networks()->set_mode("bridge");
  node.mutable_node_resources()->add_networks()->set_mode("bridge");

  const client::ServiceSettings settings{
      .catalog = client::ServiceSettings::Catalog::kBuiltIn, .region = "global", .state_dir = folder() / "state"};
  program.networks = make_group_networks();
  program.services = std::make_unique<client::ServiceHost>(machine_.loop(), rng_, logger, caller, nullptr, settings,
                                                           make_answering_network(machine_.loop(), rng_));
}

void WholeClient::keep_records_in(Ledger& ledger) {
  has_data_ = true;
  for (const char* name : {"alloc", "named", "host/declared"}) fs::create_directories(base_ / name);
  ledger.add_disk(base_);
  ledger.twins.add_disk(machine_.ip(), base_ / "dynamic/.copies");
  tasks_.storage = {&ledger, base_ / "named", base_ / "host"};
}

void WholeClient::add_volumes(Program& program, endpoint::Caller& caller, const log::Logger& logger,
                              client::ClientConfig& config, schema::Node& node) {
  program.container_driver = tasks_.driver("docker");
  program.drivers["docker"] = program.container_driver.get();
  const schema::DriverInfo healthy = node.drivers().at("mock");
  (*node.mutable_drivers())["docker"] = healthy;
  (*node.mutable_attributes())["driver.docker"] = "1";
  (*node.mutable_attributes())[model::kJobFeaturesAttribute] = model::kTogetherFeature;

  config.alloc_dir = base_ / "alloc";
  config.named_volume_dir = tasks_.storage.named_volumes;
  config.host_path_root = tasks_.storage.host_paths;
  config.host_volumes["declared"].path = base_ / "host/declared";

  const client::VolumeSettings settings{.volumes_dir = base_ / "dynamic",
                                        .plugin_dir = base_ / "plugins",
                                        .records_dir = base_ / "records",
                                        .csi_dir = base_ / "csi",
                                        .named_dir = config.named_volume_dir,
                                        .host_path_root = config.host_path_root,
                                        .allow_host_paths = true};
  program.volumes = client::VolumeHost::make(machine_.loop(), logger, caller, settings, "global");
  program.volumes->serve(*machine_.program()->dispatcher);
  program.standby = std::make_unique<client::StandbyOrders>(*program.volumes);
  program.standby->serve(*machine_.program()->dispatcher);
  program.backups = std::make_unique<client::NodeBackups>(*program.volumes, program.standby->copies());
  program.backups->serve(*machine_.program()->dispatcher);
  config.volumes = program.volumes.get();
}

std::string WholeClient::alloc_file(const std::string& path) const {
  return kernel::read_host_file(folder() / "alloc" / path).value_or("");
}

io::Task<void> WholeClient::run(client::ServerLink& servers, endpoint::Caller& caller, const schema::Node& node,
                                log::Logger logger, std::stop_token stop) {
  auto program = std::make_shared<Program>();
  program->driver = tasks_.driver("mock");
  program->drivers = {{"mock", program->driver.get()}};
  client::ClientConfig config{.state_dir = folder() / "state", .alloc_dir = folder() / "alloc", .gc_max_allocs = 8};
  config.boot_id = std::to_string(boots_);
  config.disk_usage = [](const kernel::Fd&) {
    return kernel::FileSystemUsage{.total = Bytes::gib(100).count, .available = Bytes::gib(100).count};
  };

  auto described = std::make_unique<schema::Node>(node);
  if (machine_.edge) model::describe_edge({.enabled = true, .ping_interval = std::chrono::seconds(10)}, *described);
  if (machine_.device != nullptr)
    (*described->mutable_attributes())[model::kJobFeaturesAttribute] =
        std::string(model::kTogetherFeature) + "," + model::kOrderFeature;
  if (machine_.has_services) add_services(*program, caller, logger, *described);
  if (has_data_) {
    add_volumes(*program, caller, logger, config, *described);
    machine_.program()->client_parts = program;
  }
  client::ArtifactFetcher* artifacts = &program->artifacts;
  if (SimDevice* device = machine_.device) {
    artifacts = device;
    take_address(*device, *described);
    config.refresh_network = [device](schema::Node& own) { return take_address(*device, own); };
  }
  config.networks = program->networks.get();
  config.services = services_ = program->services.get();

  program->client = std::make_unique<client::Client>(machine_.loop(), rng_, std::move(logger), std::move(config),
                                                     servers, program->drivers, *artifacts, std::move(described));
  client_ = program->client.get();
  return live(std::move(program), std::move(stop));
}

io::Task<void> WholeClient::live(std::shared_ptr<Program> program, std::stop_token stop) {
  std::optional<Result<io::Permits::Held>> turn;
  if (has_data_) turn.emplace(co_await data_turn_.take({}));

  const Result<> ran = co_await program->client->run(std::move(stop), client::Client::Leave::kKeepTasks, {});
  STEPPE_ASSERT(ran.ok() && client_ != program->client.get());
}

MonoTime WholeClient::last_beat() const {
  return client_ != nullptr && client_->ready() ? client_->last_heartbeat() : last_beat_;
}

void WholeClient::end(End how) {
  last_beat_ = last_beat();
  client_ = nullptr;
  services_ = nullptr;
  tasks_.end(how);
  if (how == End::kPowerCut) ++boots_;
  const fs::path left = folder();
  ++life_;
  fs::create_directories(folder() / "alloc");
  fs::copy(left / "state", folder() / "state");
  for (const auto& alloc : std::vector(fs::directory_iterator(left / "alloc"), fs::directory_iterator()))
    fs::rename(alloc, folder() / "alloc" / alloc.path().filename());
}

}  // namespace steppe::cluster
