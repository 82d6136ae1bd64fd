#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/acl/resolver.h"
#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/main/whole_server/whole_server.h"
#include "agent/server/membership/raft_endpoint.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/routes.h"
#include "tests/sim/machine_loop.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_loop.h"
#include "tests/sim/sim_network.h"

namespace steppe::cluster {

// How a program ends. What a killed one wrote stays; a power cut may take what was not synced.
enum class End : uint8_t { kKilled, kPowerCut };

// A machine with a server on it: its disks outlive its power.
class SimServer {
 public:
  SimServer(sim::SimLoop& loop, Rng& rng, sim::SimNetwork& network, std::string ip);
  ~SimServer();

  // One run of the server's program, with all that it is made of.
  struct Program;
  // Where tests put something of their own between the parts. Empty: nothing.
  struct Seams {
    std::function<std::unique_ptr<endpoint::Caller>(Program&)> answers;  // instead of the Dispatcher
    std::function<std::unique_ptr<endpoint::Reach>(Program&)> reach;     // instead of the Routes
    std::function<void(server::Settings&)> settings;
    std::function<std::unique_ptr<endpoint::Resolver>(Program&)> judges = {};  // instead of the Resolver
    std::function<void(server::Replica::Joining&)> joining = {};
  };
  struct Options {
    int64_t expects = 3;
    std::vector<std::string> join;  // IP addresses
    std::string key;
    std::string region = "global";
    bool as_needed = false;
    std::string zone;
    size_t target = 3;
    bool discard_alone = false;
    bool trace = false;
    acl::Settings acl = {};
    Seams seams = {};
    std::string images = {};  // a real directory for their files; empty: a temporary one
    server::AutopilotRules autopilot = {};
    std::optional<tls::Credentials> issued = {};  // by the cluster's authority, to the member `member_id`
    std::string member_id = {};
  };
  // Starts the program; false when it ended with an error, which `failure` has.
  bool start(const Options& options);
  // The same without waiting: a later error is in `failure`, too.
  void boot(const Options& options);
  // In order.
  void stop();
  io::Task<void> leave();  // the same without holding up the others
  // The power goes: what was not synced may be lost. Returns once nothing of the program is left.
  void cut_power();
  // Returns at once. What is left of the program reaches no disk and nobody.
  void end(End how);

  // The next program runs at this IP address.
  void move(std::string ip) { ip_ = std::move(ip); }
  // While no program runs: the machine gets blank disks, or those of `other` as they are now.
  void wipe();
  void copy_disks_from(SimServer& other);
  // `operator snapshot save` and `restore`, asked of this server.
  endpoint::Outcome<std::string> save_snapshot(bool stale = false);
  endpoint::Outcome<> restore_snapshot(std::string file);
  // What an earlier program left.
  void put_log_file(const std::string& name, std::string bytes);

  bool up() const { return program_ != nullptr; }
  std::shared_ptr<Program> program() const { return program_; }
  server::Replica& replica();
  endpoint::Router& router();
  const std::string& ip() const { return ip_; }
  sim::SimDisk& disk() { return disk_; }
  sim::SimDisk& raft_disk() { return raft_disk_; }
  sim::MachineLoop& loop() { return own_loop_; }
  std::string failure;

  template <endpoint::Method M>
  endpoint::Outcome<typename endpoint::Messages<M>::Reply> call(const typename endpoint::Messages<M>::Request& request,
                                                                Duration limit = std::chrono::seconds(60)) {
    using Reply = typename endpoint::Messages<M>::Reply;
    std::optional<endpoint::Outcome<Reply>> out;
    io::start_root(loop_, into<M>(router(), own_loop_, request, out), [] {});
    if (!loop_.run_until([&] { return out.has_value(); }, limit)) return Error(Code::kTimeout, "no answer");
    return *std::move(out);
  }

 private:
  template <endpoint::Method M>
  static io::Task<void> into(endpoint::Router& router, io::Loop& loop,
                             const typename endpoint::Messages<M>::Request& request,
                             std::optional<endpoint::Outcome<typename endpoint::Messages<M>::Reply>>& out) {
    auto reply = co_await router.call<M>(request, {.home = &loop, .peer = {endpoint::CertificateRole::kServer, ""}});
    if (reply.ok()) out = std::move(**reply);
    else out = reply.error();
  }
  io::Task<void> bring_up(std::shared_ptr<Program> program);
  io::Task<void> bury(std::shared_ptr<Program> program);
  void wait_for_the_dead();

  sim::SimLoop& loop_;
  sim::MachineLoop own_loop_;
  Rng& rng_;
  sim::SimNetwork& network_;
  std::string ip_;
  std::string files_;  // a temporary directory for content and images, which are real files
  sim::SimDisk disk_, raft_disk_;
  std::shared_ptr<Program> program_;
  size_t dying_ = 0;
};

struct SimServer::Program {
  explicit Program(io::Loop& loop) : loop(loop), metrics(loop) {}

  io::Loop& loop;
  std::unique_ptr<io::Directory> directory, raft_directory;
  std::unique_ptr<io::Network> network;
  telemetry::Registry metrics;
  std::unique_ptr<endpoint::Resolver> resolver;
  std::unique_ptr<endpoint::Resolver> judges;  // before the resolver, when a test put something there
  std::unique_ptr<endpoint::Dispatcher> dispatcher;
  std::unique_ptr<endpoint::Caller> answers;  // before the dispatcher, when a test put something there
  server::Routes ways{[] { return std::string(); }};
  std::unique_ptr<endpoint::Reach> reach;  // before the ways, likewise
  std::unique_ptr<endpoint::Router> router;
  std::unique_ptr<connections::Pool> conn_pool;
  std::unique_ptr<server::Replica> replica;
  std::unique_ptr<acl::Records> acl_records;  // with ACLs
  std::unique_ptr<agent::WholeServer> whole;
  bool begun = false;  // start() has returned
};

// Machines 10.0.0.1, 10.0.0.2, ... of one seed.
class SimServers {
 public:
  explicit SimServers(uint64_t seed, size_t count);
  ~SimServers();

  // Each is told of all the others.
  void start_all(SimServer::Options options);
  SimServer& operator[](size_t at) { return *servers_[at]; }
  size_t size() const { return servers_.size(); }
  // The one that leads and has said so to itself; null when none does within `limit`.
  SimServer* wait_for_leader(Duration limit = std::chrono::seconds(30));
  bool run_until(const std::function<bool()>& done, Duration limit) { return loop.run_until(done, limit); }
  std::vector<std::string> addresses() const;

  SeededRng rng;
  sim::SimLoop loop;
  sim::SimNetwork network;

 private:
  std::vector<std::unique_ptr<SimServer>> servers_;
};

// A service of one instance that no node here can run.
schema::JobRegisterRequest small_job(const std::string& id);

// The log of a machine's program on standard error, when it is asked for or STEPPE_TRACE is set.
log::Logger machine_log(const std::string& who, io::Loop& loop, bool trace);

}  // namespace steppe::cluster
