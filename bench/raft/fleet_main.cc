// Clients of a cluster, as many as asked for: each has the connections, heartbeats and long polls of a real one, and
// nothing to run. With the word "work" they fetch their allocs and report them running. With "apps" each alloc also reads a
// variable and has a service. Says "ready SECONDS" once all are, and goes on until its standard input ends.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <format>
#include <string_view>
#include <vector>

#include "agent/client/link/endpoint_link.h"
#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/volumes.pb.h"
#include "agent/server/membership/routes.h"
#include "bench/raft/instant_tasks.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/free_memory.h"
#include "init/io/path_file.h"
#include "init/io/posix_net.h"
#include "init/sys/kernel/process.h"

namespace steppe::bench {
namespace {

constexpr Duration kCall = std::chrono::seconds(60);

enum class Work : uint8_t { kNone, kTaken, kApplications };

std::shared_ptr<const schema::Node> small_node(const std::string& id, const std::string& secret, size_t number,
                                               Work work) {
  auto out = std::make_shared<schema::Node>();
  out->set_id(id);
  out->set_secret_id(secret);
  out->set_name(std::format("client-{}", number));
  out->set_datacenter("dc1");
  for (const char* name : {"kernel.name", "kernel.version", "cpu.arch", "cpu.modelname", "os.name", "os.version"})
    (*out->mutable_attributes())[name] = std::format("the {} of this node", name);
  out->mutable_node_resources()->mutable_cpu()->set_cpu_shares(3000);
  out->mutable_node_resources()->mutable_memory()->set_memory_mb(8000);
  if (work == Work::kNone) return out;
  out->mutable_node_resources()->mutable_disk()->set_disk_mb(1'000'000);
  (*out->mutable_attributes())["driver.raw_exec"] = "1";
  (*out->mutable_attributes())["consul.version"] = "1.20.0";
  schema::DriverInfo& driver = (*out->mutable_drivers())["raw_exec"];
  driver.set_detected(true);
  driver.set_healthy(true);
  return out;
}

class Client {
 public:
  Client(io::Loop& loop, io::Network& network, const tls::Credentials& credentials, size_t number, Work work)
      : loop_(loop), id_(NodeId::random(io::system_rng()).text()), secret_(Uuid::random(io::system_rng()).text()) {
    node_ = small_node(id_, secret_, number, work);
    resolver_ = endpoint::open_resolver();
    dispatcher_ = std::make_unique<endpoint::Dispatcher>(*resolver_, loop);
    dispatcher_->add<endpoint::Method::kClientHostVolumeCreate>(loop, std::bind_front(&Client::create_volume, this));
    router_ = std::make_unique<endpoint::Router>(loop, *dispatcher_, routes_);
    connections::Pool::Settings settings{.credentials = credentials};
    settings.card = {.region = "global", .name = node_->name(), .node_id = id_};
    conn_pool_ = std::make_unique<connections::Pool>(loop, network, io::system_rng(), log::Logger(), *router_,
                                                     std::move(settings));
    routes_.attach(*conn_pool_, nullptr);
    link_ = std::make_unique<client::EndpointLink>(*router_, loop, "global");
  }

  void connect(const std::vector<connections::ServerAddress>& servers) { conn_pool_->hold_one(servers); }

  io::Task<void> beat(size_t& ready, std::stop_token stop) {
    Duration ttl{};
    while (ttl == Duration::zero() && !stop.stop_requested()) {
      auto known = co_await link_->register_node(node_, io::Deadline::in(loop_, kCall, stop));
      if (known.ok())
        known = co_await link_->update_status(id_, secret_, "ready", io::Deadline::in(loop_, kCall, stop));
      if (known.ok()) ttl = known->heartbeat_ttl;
      else (void)co_await io::sleep_for(loop_, std::chrono::seconds(1), stop);
    }
    ++ready;
    while (!stop.stop_requested()) {
      const auto half = static_cast<uint64_t>(ttl.count()) / 2;
      (void)co_await io::sleep_for(loop_, Duration(static_cast<int64_t>(half + io::system_rng().below(half / 2 + 1))),
                                   stop);
      auto beat = co_await link_->update_status(id_, secret_, "ready", io::Deadline::in(loop_, kCall, stop));
      if (beat.ok()) ttl = beat->heartbeat_ttl;
      else ttl = std::chrono::seconds(2);  // tries again soon
    }
  }

  io::Task<void> poll(InstantTasks::Kind kind, std::stop_token stop) {
    InstantTasks tasks(loop_, *router_, id_, secret_, kind);
    co_await tasks.run(std::move(stop));
  }

  io::Task<void> stop() { return conn_pool_->stop(); }

 private:
  // The node offers the volume, and makes no directory.
  io::Task<endpoint::Outcome<>> create_volume(const schema::HostVolumeRequest& request, const endpoint::Call& call,
                                              schema::HostVolumeReply& reply) {
    reply.mutable_volume()->set_host_path("/volumes/" + request.volume().id());

    auto node = std::make_shared<schema::Node>(*node_);
    auto& offered = (*node->mutable_host_volumes())[request.volume().name()];
    offered.set_id(request.volume().id());
    offered.set_name(request.volume().name());
    offered.set_path(reply.volume().host_path());
    node_ = std::move(node);

    STEPPE_CO_TRY_VOID(co_await link_->register_node(node_, call.deadline()));
    STEPPE_CO_TRY_VOID(co_await link_->update_status(id_, secret_, "ready", call.deadline()));
    co_return endpoint::Outcome<>();
  }

  io::Loop& loop_;
  const std::string id_, secret_;
  std::shared_ptr<const schema::Node> node_;
  std::unique_ptr<endpoint::Resolver> resolver_;
  std::unique_ptr<endpoint::Dispatcher> dispatcher_;
  server::Routes routes_{[this] { return id_; }};
  std::unique_ptr<endpoint::Router> router_;
  std::unique_ptr<connections::Pool> conn_pool_;
  std::unique_ptr<client::EndpointLink> link_;
};

// Reads what `steppe tls` has written into the folder.
Result<tls::Credentials> client_credentials(const std::string& folder) {
  const auto pem = [&](const char* name) {
    return io::read_path(std::format("{}/{}.pem", folder, name), Bytes::mib(1));
  };
  STEPPE_TRY(const std::string certificate, pem("global-client-nomad"));
  STEPPE_TRY(const std::string key, pem("global-client-nomad-key"));
  STEPPE_TRY(const std::string authority, pem("nomad-agent-ca"));
  return tls::Credentials::from_pem(certificate, key, authority);
}

io::Task<void> run_fleet(io::Loop& loop, size_t count, std::string addresses, Work work, std::string certificates) {
  const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
  const auto kind = work == Work::kApplications ? InstantTasks::Kind::kApplication : InstantTasks::Kind::kPlain;
  const auto credentials =
      certificates.empty() ? tls::Credentials::generate("fleet") : client_credentials(certificates);
  if (!credentials.ok()) co_return;
  std::vector<connections::ServerAddress> servers;
  for (const std::string_view address : split(addresses, ',')) {
    const auto server = connections::ServerAddress::parse(address, 4647);
    if (!server.ok()) co_return;
    servers.push_back(*server);
  }
  constexpr size_t kAtOnce = 50;  // that are on their way in
  std::vector<std::unique_ptr<Client>> clients;
  io::Scope scope(loop);
  scope.spawn(io::return_free_memory(loop, scope.token()));
  size_t ready = 0;
  const MonoTime begun = loop.now();
  while (ready < count) {
    while (clients.size() < count && clients.size() < ready + kAtOnce) {
      clients.push_back(std::make_unique<Client>(loop, *network, *credentials, clients.size() + 1, work));
      clients.back()->connect(servers);
      scope.spawn(clients.back()->beat(ready, scope.token()));
      scope.spawn(clients.back()->poll(kind, scope.token()));
    }
    (void)co_await io::sleep_for(loop, std::chrono::milliseconds(5), {});
  }
  std::printf("ready %.1f\n", static_cast<double>((loop.now() - begun).count()) / 1e9);
  std::fflush(stdout);
  (void)fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK);
  char byte = 0;
  while (read(STDIN_FILENO, &byte, 1) != 0) (void)co_await io::sleep_for(loop, std::chrono::milliseconds(200), {});
  scope.request_stop();
  for (const auto& client : clients) co_await client->stop();
  co_await scope.join();
}

int main_of(int count, char** words) {
  const size_t clients = count > 1 ? parse_uint(words[1]).value_or(0) : 0;
  const std::string_view word = count == 4 || count == 5 ? words[3] : "";
  const Work work = word == "work" ? Work::kTaken : word == "apps" ? Work::kApplications : Work::kNone;
  if ((count != 3 && work == Work::kNone) || clients == 0) {
    std::fputs("raft-fleet CLIENTS SERVER:PORT,... [work|apps [CERTIFICATES]]\n", stderr);
    return 2;
  }
  if (!kernel::raise_open_files().ok()) return 1;
  auto loop = io::EpollLoop::create(1);
  if (!loop.ok()) return 1;
  io::start_root(**loop, run_fleet(**loop, clients, words[2], work, count == 5 ? words[4] : ""),
                 [&loop] { (*loop)->stop(); });
  (*loop)->run();
  return 0;
}

}  // namespace
}  // namespace steppe::bench

int main(int count, char** words) { return steppe::bench::main_of(count, words); }
