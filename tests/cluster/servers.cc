#include "tests/cluster/servers.h"

#include <google/protobuf/io/coded_stream.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/enrollment/peer_check.h"
#include "agent/server/membership/federation.h"
#include "agent/state/table.h"
#include "init/base/assert.h"

// Protobuf declares this function for tests to define.
void google::protobuf::internal::MapTestForceDeterministic() {
  io::CodedOutputStream::SetDefaultSerializationDeterministic();
}

namespace steppe::cluster {
namespace {

// A map's order follows memory addresses, and would change the size of a compressed entry between two runs of a seed.
[[maybe_unused]] const bool kMapsAreOrdered = (google::protobuf::internal::MapTestForceDeterministic(), true);

using endpoint::Method;
using endpoint::Outcome;

class TraceSink final : public log::Sink {
 public:
  explicit TraceSink(std::string who) : who_(std::move(who)) {}
  void write(const log::Record& record) override {
    std::fprintf(stderr, "%s %s", who_.c_str(), log::render(record).c_str());
  }

 private:
  std::string who_;
};

std::vector<connections::ServerAddress> rpc_addresses(const std::vector<std::string>& ips) {
  std::vector<connections::ServerAddress> out;
  out.reserve(ips.size());
  for (const std::string& ip : ips) out.push_back({ip, 4647});
  return out;
}

connections::Pool::Settings pool_settings(SimServer::Program& program, const SimServer::Options& options,
                                          const std::string& name) {
  connections::Pool::Settings settings{.credentials =
                                           options.issued ? *options.issued : *tls::Credentials::generate(name)};
  if (!options.key.empty()) settings.trust.keys = {Secret(options.key)};
  settings.card = {.region = options.region, .name = name};

  settings.trust.certificates.authority = options.issued.has_value();
  settings.trust.admits = [&program](const connections::Peer& peer) {
    return server::check_peer(program.replica->core(), peer);
  };
  return settings;
}

std::string temporary_directory() {
  std::string path = std::filesystem::temp_directory_path() / "steppe-sim-XXXXXX";
  STEPPE_ASSERT(::mkdtemp(path.data()) != nullptr);
  return path;
}

endpoint::CallContext context_of(io::Loop& loop) {
  return {.home = &loop, .peer = {endpoint::CertificateRole::kServer, ""}};
}

io::Task<void> save(endpoint::Router& router, io::Loop& loop, bool stale, std::optional<Outcome<std::string>>& out) {
  schema::SnapshotSaveRequest request;
  request.mutable_query()->set_allow_stale(stale);
  auto stream = co_await router.open(Method::kOperatorSnapshotSave, request, context_of(loop));
  std::string file;
  while (stream.ok()) {
    auto piece = co_await (*stream)->receive({});
    if (!piece.ok()) stream = piece.error();
    else if (*piece == nullptr) break;
    else file += (*piece)->payload();
  }
  if (stream.ok()) out = std::move(file);
  else out = stream.error();
}

io::Task<void> restore(endpoint::Router& router, io::Loop& loop, std::string file, std::optional<Outcome<>>& out) {
  auto stream =
      co_await router.open(Method::kOperatorSnapshotRestore, schema::SnapshotRestoreRequest(), context_of(loop));
  if (!stream.ok()) {
    out = stream.error();
    co_return;
  }
  constexpr size_t kPiece = 700;
  for (size_t at = 0; at < file.size(); at += kPiece) {
    auto piece = std::make_unique<schema::StreamReply>();
    piece->set_payload(file.substr(at, kPiece));
    if (!(co_await (*stream)->send(std::move(piece), {})).ok()) break;
  }
  (*stream)->finish();
  auto answer = co_await (*stream)->receive({});
  out = answer.ok() ? Outcome<>() : Outcome<>(answer.error());
}

}  // namespace

log::Logger machine_log(const std::string& who, io::Loop& loop, bool trace) {
  if (!trace && std::getenv("STEPPE_TRACE") == nullptr) return {};
  return {std::make_shared<TraceSink>(who), &loop, log::Level::kDebug};
}

SimServer::SimServer(sim::SimLoop& loop, Rng& rng, sim::SimNetwork& network, std::string ip)
    : loop_(loop),
      own_loop_(loop),
      rng_(rng),
      network_(network),
      ip_(std::move(ip)),
      files_(temporary_directory()),
      disk_(loop, rng),
      raft_disk_(loop, rng) {}

SimServer::~SimServer() {
  disk_.on_operation = raft_disk_.on_operation = {};
  stop();
  wait_for_the_dead();
  std::error_code ignored;
  std::filesystem::remove_all(files_, ignored);
}

server::Replica& SimServer::replica() { return *program_->replica; }
endpoint::Router& SimServer::router() { return *program_->router; }

void SimServer::boot(const Options& options) {
  STEPPE_ASSERT(program_ == nullptr);
  failure.clear();
  auto program = std::make_shared<Program>(own_loop_);
  const log::Logger logger = machine_log(ip_, own_loop_, options.trace);
  program->directory = disk_.mount();
  program->raft_directory = raft_disk_.mount();
  program->network = network_.host(ip_);
  program->resolver = endpoint::open_resolver();
  if (options.acl.enabled) program->resolver = std::make_unique<acl::Resolver>(own_loop_, options.acl.outage);
  if (options.seams.judges) program->judges = options.seams.judges(*program);
  const endpoint::Resolver& judges = program->judges != nullptr ? *program->judges : *program->resolver;
  program->dispatcher = std::make_unique<endpoint::Dispatcher>(judges, own_loop_);
  endpoint::Caller* answers = program->dispatcher.get();
  if (options.seams.answers) program->answers = options.seams.answers(*program);
  if (program->answers != nullptr) answers = program->answers.get();
  endpoint::Reach* reach = &program->ways;
  if (options.seams.reach) program->reach = options.seams.reach(*program);
  if (program->reach != nullptr) reach = program->reach.get();
  program->router = std::make_unique<endpoint::Router>(own_loop_, *answers, *reach);
  const std::string name = "server-" + ip_.substr(ip_.rfind('.') + 1);
  program->conn_pool = std::make_unique<connections::Pool>(own_loop_, *program->network, rng_, logger, *program->router,
                                                           pool_settings(*program, options, name));
  server::Settings settings;
  settings.name = name;
  settings.region = options.region;
  settings.rpc_address = ip_ + ":4647";
  settings.node_address = ip_;
  settings.acl = options.acl;
  settings.content_directory = files_ + "/content";
  if (options.seams.settings) options.seams.settings(settings);
  const server::ServerInfo own{.name = name,
                               .region = options.region,
                               .datacenter = "dc1",
                               .rpc_address = settings.rpc_address,
                               .serf_port = 4648,
                               .version = "test",
                               .newest_cluster_version = state::newest_cluster_version(),
                               .as_needed = options.as_needed,
                               .zone = options.zone,
                               .member_id = options.member_id};
  server::Replica::Joining joining{.expects = options.expects};
  joining.as_needed = options.as_needed;
  joining.target = options.target;
  joining.discard_alone = options.discard_alone;
  joining.autopilot = options.autopilot;
  joining.others = rpc_addresses(options.join);
  if (options.seams.joining) options.seams.joining(joining);
  server::Replica::Parts parts{
      own_loop_, rng_, logger, program->metrics, *program->directory, *program->raft_directory, *program->conn_pool};
  program->replica = std::make_unique<server::Replica>(std::move(parts), std::move(settings), own, std::move(joining));
  if (options.as_needed) program->conn_pool->hold_one(rpc_addresses(options.join));
  program->replica->on_failure = [this, own = program.get()](const Error& error) {
    if (program_.get() == own) failure = error.message();
  };
  program->whole = agent::assemble_server({*program->replica, *program->conn_pool, *program->dispatcher,
                                           *program->router, program->ways, *program->network, files_ + "/server",
                                           options.images.empty() ? files_ + "/images" : options.images});
  program->ways.attach(*program->conn_pool, program->replica.get());
  if (options.acl.enabled) {
    program->acl_records = std::make_unique<server::AclRecords>(program->replica->core());
    static_cast<acl::Resolver&>(*program->resolver).attach(*program->router, program->acl_records.get());
  }
  program_ = program;
  io::start_root(own_loop_, bring_up(std::move(program)), [] {});
}

io::Task<void> SimServer::bring_up(std::shared_ptr<Program> program) {
  Result<> started = co_await program->whole->start();
  if (started.ok()) {
    const auto listens = program->conn_pool->listen({.ip = ip_, .port = 4647});
    if (!listens.ok()) started = listens.error();
    else
      program->replica->federation().start(*program->network->bind_datagram({.ip = ip_, .port = 4648}), {.port = 4648});
  }
  if (!started.ok() && program_ == program) failure = started.error().message();
  program->begun = true;
}

bool SimServer::start(const Options& options) {
  boot(options);
  loop_.run_until([&] { return program_->begun; }, std::chrono::minutes(1));
  return program_->begun && failure.empty();
}

io::Task<void> SimServer::bury(std::shared_ptr<Program> program) {
  while (!program->begun) (void)co_await io::sleep_for(loop_, std::chrono::milliseconds(10), {});
  co_await program->whole->stop();
  co_await program->conn_pool->stop();
  while (program->dispatcher->busy()) (void)co_await io::sleep_for(loop_, std::chrono::milliseconds(10), {});
  // What its streams still had under way.
  (void)co_await io::sleep_for(loop_, std::chrono::seconds(1), {});
}

io::Task<void> SimServer::leave() {
  if (program_ != nullptr) co_await bury(std::exchange(program_, nullptr));
}

void SimServer::end(End how) {
  if (program_ == nullptr) return;
  if (how == End::kPowerCut) {
    disk_.crash();
    raft_disk_.crash();
  } else {
    disk_.kill();
    raft_disk_.kill();
  }
  network_.end_processes(ip_, how == End::kPowerCut ? sim::SimNetwork::End::kSilence : sim::SimNetwork::End::kReset);
  ++dying_;
  io::start_root(loop_, bury(std::exchange(program_, nullptr)), [this] { --dying_; });
}

void SimServer::wait_for_the_dead() {
  const bool gone = loop_.run_until([this] { return dying_ == 0; }, std::chrono::minutes(10));
  STEPPE_ASSERT(gone);
}

void SimServer::stop() {
  if (program_ == nullptr) return;
  ++dying_;
  io::start_root(loop_, leave(), [this] { --dying_; });
  wait_for_the_dead();
}

void SimServer::put_log_file(const std::string& name, std::string bytes) {
  auto inode = std::make_shared<sim::SimInode>();
  inode->durable_size = bytes.size();
  inode->durable = inode->content = std::move(bytes);
  raft_disk_.files()[name] = std::move(inode);
}

void SimServer::wipe() {
  SimServer blank(loop_, rng_, network_, "");
  copy_disks_from(blank);
}

void SimServer::copy_disks_from(SimServer& other) {
  STEPPE_ASSERT(program_ == nullptr);
  disk_.copy_from(other.disk_);
  raft_disk_.copy_from(other.raft_disk_);
}

Outcome<std::string> SimServer::save_snapshot(bool stale) {
  std::optional<Outcome<std::string>> out;
  io::start_root(loop_, save(router(), own_loop_, stale, out), [] {});
  if (!loop_.run_until([&] { return out.has_value(); }, std::chrono::minutes(1)))
    return Error(Code::kTimeout, "no answer");
  return *out;
}

Outcome<> SimServer::restore_snapshot(std::string file) {
  std::optional<Outcome<>> out;
  io::start_root(loop_, restore(router(), own_loop_, std::move(file), out), [] {});
  if (!loop_.run_until([&] { return out.has_value(); }, std::chrono::minutes(1)))
    return Error(Code::kTimeout, "no answer");
  return *out;
}

void SimServer::cut_power() {
  end(End::kPowerCut);
  wait_for_the_dead();
}

SimServers::SimServers(uint64_t seed, size_t count) : rng(seed), loop(rng), network(loop) {
  for (size_t i = 1; i <= count; ++i) {
    servers_.push_back(std::make_unique<SimServer>(loop, rng, network, std::format("10.0.0.{}", i)));
  }
}

SimServers::~SimServers() {
  network.heal();
  servers_.clear();
}

std::vector<std::string> SimServers::addresses() const {
  std::vector<std::string> out;
  out.reserve(servers_.size());
  for (const auto& server : servers_) out.push_back(server->ip());
  return out;
}

void SimServers::start_all(SimServer::Options options) {
  options.join = addresses();
  for (const auto& server : servers_) server->start(options);
}

SimServer* SimServers::wait_for_leader(Duration limit) {
  SimServer* leader = nullptr;
  const auto found = [&] {
    for (const auto& server : servers_) {
      if (server->up() && server->replica().leading()) leader = server.get();
    }
    return leader != nullptr;
  };
  loop.run_until(found, limit);
  return leader;
}

schema::JobRegisterRequest small_job(const std::string& id) {
  schema::JobRegisterRequest request;
  schema::Job& job = *request.mutable_job();
  job.set_id(id);
  job.set_name(id);
  job.set_type("service");
  job.add_datacenters("dc1");
  schema::TaskGroup& group = *job.add_task_groups();
  group.set_name("web");
  group.set_count(1);
  schema::Task& task = *group.add_tasks();
  task.set_name("main");
  task.set_driver("mock_driver");
  return request;
}

}  // namespace steppe::cluster
