#include "tests/rollout/test_rack.h"

#include <cstdlib>
#include <format>

#include "agent/os/images/fit.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/tables/tables.h"
#include "image/sign/authenticode.h"
#include "image/uki/assemble.h"
#include "init/io/path_file.h"
#include "init/upgrade/manifest.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;

constexpr size_t kServers = 3;

struct Signer {
  sign::PrivateKey key;
  sign::Certificate certificate;
};
const Signer& signer(int which) {
  const auto make = [](const char* name) {
    auto key = sign::PrivateKey::generate(2048);
    auto certificate = sign::Certificate::self_signed(*key, name);
    return Signer{*std::move(key), *std::move(certificate)};
  };
  static const Signer ours = make("ours"), others = make("others");
  return which == 0 ? ours : others;
}

std::filesystem::path new_folder() {
  std::string name = std::filesystem::temp_directory_path() / "steppe-rack-XXXXXX";
  STEPPE_ASSERT(mkdtemp(name.data()) != nullptr);
  return name;
}

class OverTheUplink final : public endpoint::Caller {
 public:
  OverTheUplink(endpoint::Caller& servers, Rack::Uplink& uplink) : servers_(servers), uplink_(uplink) {}

  io::Task<Outcome<std::unique_ptr<endpoint::Message>>> call(Method method, const endpoint::Message& request,
                                                             endpoint::CallContext context) override {
    auto reply = co_await servers_.call(method, request, context);
    if (method != Method::kImageFetch || !reply.ok()) co_return std::move(reply);
    const uint64_t bytes = (*reply)->ByteSizeLong();
    uplink_.carried += bytes;
    uplink_.free_at = std::max(uplink_.free_at, context.home->now()) +
                      Duration(static_cast<int64_t>(bytes * 1'000'000'000 / uplink_.bytes_a_second));
    STEPPE_CO_TRY_VOID(co_await io::sleep_until(*context.home, uplink_.free_at, context.deadline.stop));
    co_return std::move(reply);
  }
  io::Task<Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const endpoint::Message& request,
                                                            endpoint::CallContext context) override {
    return servers_.open(method, request, std::move(context));
  }

 private:
  endpoint::Caller& servers_;
  Rack::Uplink& uplink_;
};

}  // namespace

std::string make_image(const ImageOptions& options) {
  upgrade::Manifest manifest{.version = options.version,
                             .arch = options.arm64 ? "arm64" : "x86-64",
                             .security_version = options.security_version,
                             .kernel = "6.12"};
  if (!options.extension.empty()) {
    manifest.extensions.push_back(
        {.name = "gpu", .digest = upgrade::sha256(as_bytes(options.extension)), .size = options.extension.size()});
  }
  const std::string stub = *io::read_path("/usr/lib/systemd/boot/efi/linuxx64.efi.stub", Bytes::mib(8));
  std::string file =
      *uki::assemble(as_bytes(stub), {{".linux", stub},
                                      {".initrd", std::string(options.padding, 'i') + options.content},
                                      {".cmdline", "quiet"},
                                      {".osrel", "IMAGE_ID=steppe\nIMAGE_VERSION=" + options.version + "\n"},
                                      {".steppe", *upgrade::encode_manifest(manifest)}});
  if (options.arm64) store_le<uint16_t>(&file[load_le<uint32_t>(&file[0x3c]) + 4], 0xaa64);  // the PE header's Machine
  if (options.signer < 0) return file;
  return *sign::sign_program(as_bytes(file), signer(options.signer).key, signer(options.signer).certificate);
}

std::string digest_of(const std::string& bytes) { return hex(upgrade::sha256(as_bytes(bytes))); }

RackMachine::RackMachine(Rack& rack, size_t number)
    : node(rack.servers.loop, rack.servers.rng, rack.servers.network, rack.ground, std::format("10.0.1.{}", number),
           cluster::Mutant::kNone),
      rack_(rack),
      root_(rack.folder / std::format("root-{}/", number)),
      downloads_(*this, rack.folder / std::format("machine-{}", number)) {
  node.tasks_fail = false;
}

io::Task<Result<std::vector<kernel::Fd>>> RackMachine::take_locks() const {
  if (locked) co_return Error(Code::kUnavailable, "mixer holds the lock");
  co_return std::vector<kernel::Fd>();
}

io::Task<void> RackMachine::follow(std::shared_ptr<cluster::SimNode::Program> program) {
  const auto who = [this] {
    const bool serves = server != nullptr && server->up();
    // An agent names itself once it works. Here a server's name is not its node's, so only its id ties the two.
    if (serves && !server->replica().enrolled()) return machine_api::LeaseFollower::Who{};
    return machine_api::LeaseFollower::Who{node.node_id(), Secret(node.node_secret()),
                                           serves ? server->replica().identity().id : "", node.ip()};
  };
  OverTheUplink servers(*program->router, rack_.uplink);
  SeededRng keys(std::hash<std::string>()(node.ip()) + static_cast<uint64_t>(boots));
  images::Neighbours neighbours(node.loop(), *program->network, keys, {});
  io::Scope serving(node.loop());
  serving.spawn(neighbours.run(serving.token()));

  machine_api::LeaseFollower own({node.loop(),
                                  *program->network,
                                  rack_.servers.rng,
                                  {},
                                  servers,
                                  *this,
                                  neighbours,
                                  who,
                                  std::bind_front(&RackMachine::take_locks, this),
                                  [this] { return metered; }});
  follower = &own;
  co_await own.run(program->scope.token());
  serving.request_stop();
  co_await serving.join();
}

void RackMachine::power_on() {
  if (node.up() || rack_.ending) return;
  ++boots;
  start_machine_service();
  if (next.digest != runs.digest && next.digest != before.digest && trial != Trial::kPasses) {
    refused.push_back(std::exchange(next, runs).digest);
  } else if (next.digest != runs.digest) {
    before = std::exchange(runs, next);
    good_at_ = rack_.servers.loop.now() + 1min;
  }
  if (server != nullptr && !server->up()) server->boot(rack_.options_of(*server));
  node.boot(rack_.servers.addresses(), false);
  node.program()->scope.spawn(follow(node.program()));
}

void RackMachine::power_off(cluster::End how, Duration for_how_long) {
  if (!node.up()) return;
  node.end(cluster::End::kPowerCut);
  if (server != nullptr) server->end(how);
  if (next.digest != runs.digest && trial != Trial::kPasses) for_how_long += trial == Trial::kFails ? 3min : 45min;
  rack_.servers.loop.start_timer(rack_.servers.loop.now() + for_how_long, [this, &rack = rack_] {
    if (!rack.ending) power_on();
  });
}

io::Task<Outcome<>> RackMachine::look(schema::MachineReportRequest& into, std::stop_token) {
  schema::MachineReport& report = *into.mutable_report();
  report.set_version(runs.version);
  report.set_digest(runs.digest);
  report.set_next(next.digest);
  report.set_arch(arch);
  report.set_has_slots(true);
  report.set_security_floor(1);
  report.set_trial(rack_.servers.loop.now() < good_at_);
  report.set_boot_id(std::to_string(boots));
  report.set_crash(crash);
  report.add_images(runs.digest);
  report.mutable_refused()->Assign(refused.begin(), refused.end());
  report.mutable_extensions()->Assign(extensions.begin(), extensions.end());
  schema::ExtensionUse& use = *report.mutable_extension_use();
  use.set_all(!chosen);
  if (chosen) use.mutable_chosen()->Assign(chosen->begin(), chosen->end());
  for (const Extension& one : runs.extensions) {
    use.add_offered(one.name);
    if (!std::ranges::contains(extensions, one.digest)) use.add_absent(one.name);
  }
  report.mutable_hardware()->set_product(product);
  into.add_certificates(signer(0).certificate.der());
  report.add_keys(digest_of(into.certificates(0)));
  co_return Outcome<>();
}

io::Task<bool> RackMachine::on_trial() { co_return rack_.servers.loop.now() < good_at_; }

Outcome<uint64_t> RackMachine::WatchedDownloads::write(const File& file, uint64_t offset, ByteView data) {
  machine.received += data.size();
  return Downloads::write(file, offset, data);
}

std::string RackMachine::WatchedDownloads::read_so_far(const std::string& prefix, uint64_t offset, size_t most) {
  std::string piece = Downloads::read_so_far(prefix, offset, most);
  if (machine.garbles && !piece.empty()) piece.front() ^= 1;
  return piece;
}

std::string RackMachine::file_of(const std::string& digest) const { return rack_.folder / (node.ip() + "-" + digest); }

io::Task<Outcome<>> RackMachine::write_ahead(const schema::Lease& lease, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await io::sleep_for(node.loop(), 3s, std::move(stop)));
  written_ahead = lease.digest();
  was_proven = lease.is_proven();
  co_return Outcome<>();
}

io::Task<Outcome<>> RackMachine::stage(const schema::Lease& lease, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await io::sleep_for(node.loop(), written_ahead == lease.digest() ? 1s : 3s, std::move(stop)));
  STEPPE_CO_TRY(const std::string path, downloads_.find(images::Downloads::Kind::kImage, lease.digest()));
  if (std::ranges::contains(refused, lease.digest())) co_return Error(Code::kDenied, "this image failed here before");
  EXPECT_EQ(digest_of(*io::read_path(path, Bytes::mib(64))), lease.digest());
  std::filesystem::copy_file(path, file_of(lease.digest()), std::filesystem::copy_options::overwrite_existing);
  STEPPE_CO_TRY(const std::vector<Extension> named, co_await extensions_of(lease.digest()));
  if (!ignores_staged) next = {lease.version(), lease.digest(), named};
  co_return Outcome<>();
}

io::Task<Outcome<std::vector<RackMachine::Extension>>> RackMachine::extensions_of(std::string image) {
  if (image.empty()) co_return runs.extensions;

  std::vector<Extension> out;
  STEPPE_CO_TRY(const std::string path, downloads_.find(images::Downloads::Kind::kImage, image));
  STEPPE_CO_TRY(const auto named, images::extensions_of_file(path, arch.c_str()));
  out.reserve(named.size());
  for (const upgrade::Extension& one : named) out.push_back({one.name, hex(one.digest), one.size, extensions});
  co_return out;
}

io::Task<Outcome<>> RackMachine::rebuild(delta::Paths paths, Bytes size, std::stop_token) {
  paths.base = file_of(paths.base);
  STEPPE_CO_TRY_VOID(delta::apply(paths, size));
  co_return Outcome<>();
}

io::Task<Outcome<>> RackMachine::keep_extension(std::string path, std::stop_token) {
  extensions.push_back(digest_of(*io::read_path(path, Bytes::mib(64))));
  std::filesystem::copy_file(path, file_of(extensions.back()), std::filesystem::copy_options::overwrite_existing);
  co_return Outcome<>();
}

io::Task<Outcome<>> RackMachine::revert(std::stop_token) {
  refused.push_back(runs.digest);
  next = before;
  co_return Outcome<>();
}

io::Task<Outcome<>> RackMachine::reboot(std::string) {
  for (const auto& [alloc, process] : rack_.ground.running())
    EXPECT_TRUE(process.node != node.ip() || rack_.may_stay.contains(process.job)) << process.job << " still runs";
  if (server != nullptr) EXPECT_FALSE(server->replica().leading());
  rack_.servers.loop.start_timer(rack_.servers.loop.now() + 100ms, [this, &rack = rack_] {
    if (!rack.ending) power_off(cluster::End::kKilled, rack.reboot_time);
  });
  co_return Outcome<>();
}

Rack::Rack(uint64_t seed, size_t count, cluster::Ledger* ledger) : folder(new_folder()), servers(seed, kServers) {
  for (size_t i = 1; i <= count; ++i) {
    machines.push_back(std::make_unique<RackMachine>(*this, i));
    if (i > count - kServers) machines.back()->server = &servers[count - i];
    if (ledger != nullptr) machines.back()->node.keep_records_in(*ledger);
    machines.back()->power_on();
  }
  EXPECT_TRUE(servers.run_until(
      [&] {
        const auto all_told = [count](const state::Snapshot& snapshot) {
          size_t reports = 0;
          snapshot.each_item(tables::kMachines, {}, state::Order::kForward,
                             [&](const state::ItemView&) { return ++reports > 0; });
          return reports == count;
        };
        return servers[0].replica().enrolled() && all_told(servers[0].replica().snapshot());
      },
      5min));
  servers.loop.run_for(15s);
}

Rack::~Rack() {
  ending = true;
  for (const auto& machine : machines) machine->node.end(cluster::End::kKilled);
  servers.loop.run_for(5s);
  machines.clear();
  for (size_t i = 0; i < servers.size(); ++i) servers[i].stop();
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
}

cluster::SimServer::Options Rack::options_of(const cluster::SimServer& server) const {
  return {.join = servers.addresses(), .images = folder / server.ip() / "images"};
}

Outcome<> Rack::upload(const std::string& bytes) {
  schema::ImageUploadRequest piece;
  piece.set_digest(digest_of(bytes));
  piece.set_size(bytes.size());
  while (piece.offset() < bytes.size()) {
    piece.set_data(bytes.substr(piece.offset(), 300'000));
    STEPPE_TRY(const schema::ImageUploadReply have, call<Method::kImageUpload>(piece));
    piece.set_offset(have.offset());
  }
  return {};
}

Outcome<schema::ImagePublishReply> Rack::publish(const std::string& bytes) {
  STEPPE_TRY_VOID(upload(bytes));
  schema::ImageChangeRequest request;
  request.set_image(digest_of(bytes));
  STEPPE_TRY_VOID(call<Method::kImagePublish>(request));
  servers.loop.run_for(3s);
  return call<Method::kImagePublish>(request);
}

Outcome<schema::RolloutReply> Rack::start(schema::RolloutSpec spec) {
  if (spec.image().empty()) spec.set_image("2.0");
  if (!spec.has_soak()) spec.set_soak(Duration(10s).count());
  schema::RolloutStartRequest request;
  *request.mutable_spec() = std::move(spec);
  return call<Method::kRolloutStart>(request);
}

schema::RolloutReply Rack::status() {
  schema::RolloutReply reply;
  const state::Snapshot now = snapshot();
  *reply.mutable_rollout() = rollout::find_rollout(now, "latest").value_or(schema::Rollout());
  for (schema::RolloutNode& row : rollout::stored_members(now, reply.rollout().id()))
    *reply.add_nodes() = std::move(row);
  return reply;
}

bool Rack::run_until(const std::function<bool(const schema::RolloutReply&)>& done) {
  for (const MonoTime limit = servers.loop.now() + 6h; servers.loop.now() < limit && !testing::Test::HasFailure();) {
    watch();
    if (done(status())) return true;
    servers.loop.run_for(1s);
  }
  return false;
}

schema::RolloutReply Rack::run_to_rest() {
  EXPECT_TRUE(run_until([](const schema::RolloutReply& now) {
    const auto has_turn = [](const schema::RolloutNode& node) {
      return !node.order().empty() && node.state() != "lost";
    };
    return now.rollout().status() != "running" && std::ranges::none_of(now.nodes(), has_turn);
  })) << status().DebugString();
  EXPECT_EQ(ground.violation(), "");
  return status();
}

void Rack::run_job(const schema::Job& job, size_t instances) {
  schema::JobRegisterRequest request;
  *request.mutable_job() = job;
  const auto registered = call<Method::kJobRegister>(request);
  ASSERT_TRUE(registered.ok()) << registered.error().message();
  ASSERT_TRUE(servers.run_until([&] { return running(job.id()) == instances; }, 5min));
  servers.loop.run_for(20s);
}

size_t Rack::running(const std::string& job) const {
  return static_cast<size_t>(
      std::ranges::count_if(ground.running(), [&](const auto& one) { return one.second.job == job; }));
}

schema::Job job_of(const std::string& id, const std::string& type, int64_t count) {
  schema::Job job;
  job.set_id(id);
  job.set_name(id);
  job.set_type(type);
  job.add_datacenters("dc1");
  schema::TaskGroup& group = *job.add_task_groups();
  group.set_name("all");
  if (type != "system") group.set_count(count);
  if (type == "service") {
    group.mutable_update()->set_min_healthy_time(Duration(1s).count());
    group.mutable_migrate()->set_min_healthy_time(Duration(1s).count());
  }
  group.mutable_restart_policy()->set_attempts(0);
  group.mutable_restart_policy()->set_mode("fail");
  schema::Task& task = *group.add_tasks();
  task.set_name("main");
  task.set_driver("mock");
  task.mutable_resources()->set_cpu(100);
  task.mutable_resources()->set_memory_mb(100);
  return job;
}

std::string held_by(Rack& rack, size_t machine) {
  const state::Snapshot snapshot = rack.snapshot();
  const state::NodeView node = *snapshot.node(*NodeId::parse(rack.machines[machine]->node.node_id()));
  std::string out = node.eligible() ? "eligible" : "ineligible";
  for (const std::string& reason : server::ineligible_for(snapshot, node)) out += " " + reason;
  return out;
}

Outcome<schema::NodeUpdateReply> set_eligibility(Rack& rack, size_t machine, const std::string& to) {
  schema::NodeUpdateEligibilityRequest request;
  request.set_node_id(rack.machines[machine]->node.node_id());
  request.set_eligibility(to);
  return rack.call<Method::kNodeUpdateEligibility>(request);
}

}  // namespace steppe::rollout_sim
