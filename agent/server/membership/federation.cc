#include "agent/server/membership/federation.h"

#include <algorithm>
#include <format>

#include "agent/schema/gossip.pb.h"
#include "agent/server/core/record_file.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr const char* kRegionsFile = "regions";
constexpr Duration kTimeToMerge = std::chrono::seconds(20);
constexpr Duration kLookAtPool = std::chrono::seconds(1);
constexpr Duration kFarAnswer = std::chrono::seconds(5);
constexpr Duration kRumoursLast = std::chrono::minutes(10);
constexpr Duration kSlowestPace = std::chrono::minutes(1);

bool listens_at(const ServerInfo& server, const connections::ServerAddress& place) {
  const auto rpc = connections::ServerAddress::parse(server.rpc_address, 4647);
  return rpc.ok() && rpc->host == place.host && (place.port == rpc->port || place.port == server.serf_port);
}

endpoint::Failure not_gossiping() {
  return {500, Code::kUnavailable,
          "the server does not gossip: it is in no cluster yet, runs with -dev, or its log says why"};
}

}  // namespace

bool Federation::Pace::due(MonoTime now) {
  if (now < next) return false;
  next = now + pause;
  pause = std::min(2 * pause, kSlowestPace);
  return true;
}

Federation::Federation(Parts parts) : parts_(std::move(parts)), core_(parts_.core), scope_(core_.loop) {}

void Federation::add_methods(endpoint::Dispatcher& dispatcher) {
  core_.way_to_region = std::bind_front(&Federation::way_to, this);
  dispatcher.add<Method::kGossipExchange>(
      core_.loop, [this](const auto& request, const auto&, auto& reply) { return answer_exchange(request, reply); });
  dispatcher.add<Method::kGossipForget>(
      core_.loop, [this](const auto& request, const auto&, auto&) { return answer_forget(request); });
}

void Federation::start(std::unique_ptr<io::DatagramSocket> socket, connections::ServerAddress advertised) {
  socket_ = std::move(socket);
  advertised_ = std::move(advertised);
  const auto refused = [this] { core_.metrics.count(telemetry::Metric::kGossipRefused); };
  pool_ = std::make_unique<gossip::Pool>(
      gossip::Pool::Parts{core_.loop, core_.rng, core_.log, core_.shared_keys, *socket_, refused}, parts_.own.id);
  scope_.spawn(run());
  if (parts_.to_join) scope_.spawn(join_the_named());
}

io::Task<void> Federation::stop() {
  scope_.request_stop();
  co_await scope_.join();
  if (pool_ != nullptr) co_await pool_->stop();
  socket_.reset();
}

io::Deadline Federation::soon() const { return io::Deadline::in(core_.loop, kFarAnswer, scope_.token()); }

io::Task<void> Federation::run() {
  co_await read_regions();
  std::string said;
  do {
    if (parts_.conn_pool.card().cluster_id.empty()) continue;
    const Result<> described = co_await describe();
    if (!described.ok() && std::exchange(said, described.error().message()) != described.error().message())
      core_.log.warn("other regions do not hear of this server", {{"error", described.error()}});
    if (described_.id.empty()) continue;
    learn();
    look_for_the_missing();
    co_await keep_regions();
  } while ((co_await io::sleep_for(core_.loop, kLookAtPool, scope_.token())).ok());
  co_await keep_regions();
}

io::Task<void> Federation::read_regions() {
  schema::RegionsFile file;
  const Result<bool> read = co_await read_record(parts_.directory, kRegionsFile, file);
  if (!read.ok()) core_.log.warn("other regions are unknown until they are met again", {{"error", read.error()}});
  for (const schema::ServerRecord& record : file.servers()) {
    kept_.push_back(server_info(record));
    core_.abroad.push_back({.server = kept_.back(), .alive = false});
  }
}

io::Task<void> Federation::keep_regions() {
  if (std::ranges::equal(core_.abroad, kept_, {}, &FarServer::server)) co_return;
  schema::RegionsFile file;
  kept_.clear();
  for (const FarServer& far : core_.abroad) {
    kept_.push_back(far.server);
    fill_record(far.server, *file.add_servers());
  }
  const Result<> written = co_await write_record(parts_.directory, kRegionsFile, file);
  if (!written.ok()) core_.log.warn("the servers of other regions are not kept", {{"error", written.error()}});
}

io::Task<Result<>> Federation::describe() {
  if (described_ == parts_.own) co_return Result<>();
  const ServerInfo own = parts_.own;
  STEPPE_CO_TRY(connections::ServerAddress place, connections::ServerAddress::parse(own.rpc_address, 4647));
  if (!advertised_.host.empty()) place.host = advertised_.host;
  place.port = advertised_.port;
  STEPPE_CO_TRY(const std::vector<io::Address> found, co_await connections::look_up(core_.loop, place));
  if (found.empty()) co_return Error(Code::kNotFound, place.host + " has no address");
  schema::ServerRecord tags;
  fill_record(own, tags);
  tags.clear_id();  // the member's name
  tags.clear_http_address();  // tags are small, and other regions do not need it
  STEPPE_CO_TRY_VOID(pool_->describe(found.front(), tags.SerializeAsString())
                         .wrap("name, region, datacenter, zone and address together"));
  described_ = own;
  co_return Result<>();
}

void Federation::learn() {
  std::vector<FarServer> now;
  heard_.clear();
  std::erase_if(left_, [this](const auto& entry) { return core_.loop.now() - entry.second > kRumoursLast; });
  for (const gossip::Member& member : pool_->others()) {
    schema::ServerRecord tags;
    if (!tags.ParseFromString(member.tags)) continue;
    tags.set_id(member.name);
    if (member.alive) heard_.insert(member.name);
    if (!member.alive && left_.contains(member_name(server_info(tags)))) pool_->forget(member.name);
    else if (tags.region() != parts_.own.region) now.push_back({server_info(tags), member.alive});
  }
  std::set<std::string> regions;
  std::set<std::string> names;
  for (const FarServer& far : now) {
    if (far.alive) regions.insert(far.server.region);
    if (far.alive) names.insert(member_name(far.server));
    if (!std::ranges::contains(core_.abroad, far))
      core_.log.info(far.alive ? "a server of another region is there" : "a server of another region has failed",
                     {{"server", member_name(far.server)}, {"address", far.server.rpc_address}});
  }
  const auto id_of = [](const FarServer& far) -> const std::string& { return far.server.id; };
  for (const FarServer& far : core_.abroad) {
    if (left_.contains(member_name(far.server))) continue;
    if (!regions.contains(far.server.region) && !std::ranges::contains(now, far.server.id, id_of))
      now.push_back({.server = far.server, .alive = false});
  }
  // A server that lost its disk is back under its name, with another id.
  std::erase_if(now, [&](const FarServer& far) { return !far.alive && names.contains(member_name(far.server)); });
  std::ranges::sort(now, {}, id_of);
  core_.abroad = std::move(now);
}

std::vector<ServerInfo> Federation::others() const {
  std::vector<ServerInfo> out = core_.servers;
  std::erase_if(out, [this](const ServerInfo& server) { return server.id == parts_.own.id; });
  for (const FarServer& far : core_.abroad) out.push_back(far.server);
  return out;
}

void Federation::look_for_the_missing() {
  std::map<std::string, Pace> still;
  for (ServerInfo& server : others()) {
    // The connection pool goes on dialling those of this region.
    if (heard_.contains(server.id) || (server.region == parts_.own.region && !core_.reaches(server))) continue;
    Pace& pace = still[server.id] = missing_[server.id];
    if (pace.due(core_.loop.now())) scope_.spawn(exchange(std::move(server)));
  }
  missing_ = std::move(still);
}

io::Task<void> Federation::join_the_named() {
  std::set<connections::ServerAddress> done;
  std::set<connections::ServerAddress> told;
  std::map<connections::ServerAddress, MonoTime> first_refused;
  Pace pace;
  while ((co_await io::sleep_for(core_.loop, kLookAtPool, scope_.token())).ok()) {
    if (described_.id.empty() || !pace.due(core_.loop.now())) continue;
    const std::vector<connections::ServerAddress> places = co_await parts_.to_join();
    for (const connections::ServerAddress& place : places) {
      const auto there = [&](const ServerInfo& server) { return listens_at(server, place); };
      if (there(parts_.own) || std::ranges::any_of(others(), there)) done.insert(place);
      if (done.contains(place)) continue;
      const Outcome<> joined = co_await join(place);
      if (joined.ok() || joined.error().code() == Code::kExists) done.insert(place);
      if (joined.ok() || joined.error().code() != Code::kDenied) continue;

      // A server that ran alone is refused here until it has given up its own cluster.
      const MonoTime since = first_refused.try_emplace(place, core_.loop.now()).first->second;
      if (core_.loop.now() - since >= kTimeToMerge && told.insert(place).second)
        core_.log.warn("a server is not joined", {{"address", place.text()}, {"error", joined.error()}});
    }
  }
}

io::Task<Result<connections::ConnectionPtr>> Federation::dial(ServerInfo server) {
  STEPPE_CO_TRY(connections::ServerAddress address, connections::ServerAddress::parse(server.rpc_address, 4647));
  STEPPE_CO_TRY(connections::ConnectionPtr there, co_await parts_.conn_pool.dial(std::move(address), soon()));
  if (there->peer.card.region == server.region) co_return there;
  there->session->close();
  co_return Error(Code::kUnavailable,
                  std::format("{} is of region \"{}\" now", server.rpc_address, there->peer.card.region));
}

schema::GossipExchangeRequest Federation::own_state() const {
  schema::GossipExchangeRequest request;
  request.set_from_region(parts_.own.region);
  request.set_cluster_id(parts_.conn_pool.card().cluster_id);
  request.set_state(pool_->state());
  return request;
}

io::Task<void> Federation::exchange(ServerInfo server) {
  const schema::GossipExchangeRequest request = own_state();
  const auto reply = co_await ask<Method::kGossipExchange>(server, request);
  const Result<> merged = reply.ok() ? pool_->merge((*reply)->state()) : Result<>(Error(reply.error()));
  if (!merged.ok()) core_.log.debug("no gossip with a server", {{"server", server.name}, {"error", merged.error()}});
}

io::Task<Outcome<>> Federation::join(connections::ServerAddress address) {
  if (described_.id.empty()) co_return not_gossiping();
  STEPPE_CO_TRY(const connections::ConnectionPtr there, co_await parts_.conn_pool.dial(std::move(address), soon()));
  const schema::GossipExchangeRequest request = own_state();
  auto reply =
      co_await there->caller->call<Method::kGossipExchange>(request, {.home = &core_.loop, .deadline = soon()});
  there->session->close();
  if (!reply.ok()) co_return std::move(reply).error();
  STEPPE_CO_TRY_VOID(pool_->merge((*reply)->state()));
  learn();
  co_return Outcome<>();
}

io::Task<Outcome<>> Federation::answer_exchange(const schema::GossipExchangeRequest& request,
                                                schema::GossipExchangeReply& reply) {
  if (described_.id.empty()) co_return not_gossiping();
  if (request.from_region() == parts_.own.region && request.cluster_id() != parts_.conn_pool.card().cluster_id) {
    co_return endpoint::Failure(
        500, Code::kDenied,
        std::format(
            "two clusters of region \"{}\" were founded apart, and stay apart: give one of them another region, or "
            "start the servers of the one whose data you can lose with an empty data_dir",
            parts_.own.region));
  }
  STEPPE_CO_TRY_VOID(pool_->merge(request.state()));
  learn();
  reply.set_state(pool_->state());
  co_return Outcome<>();
}

void Federation::forget(const std::string& name) {
  left_[name] = core_.loop.now();
  if (!described_.id.empty()) learn();
}

io::Task<Outcome<>> Federation::answer_forget(const schema::ServerForceLeaveRequest& request) {
  forget(request.node());
  co_return Outcome<>();
}

io::Task<Outcome<bool>> Federation::force_leave(std::string name) {
  const auto found =
      std::ranges::find(core_.abroad, name, [](const FarServer& far) { return member_name(far.server); });
  if (found == core_.abroad.end()) co_return false;
  if (found->alive) co_return endpoint::rpc_error(name + " is alive: stop it, and wait until it is shown as failed");
  forget(name);
  schema::ServerForceLeaveRequest request;
  request.set_node(name);
  for (const ServerInfo& server : others()) {
    if (!heard_.contains(server.id)) continue;
    const auto told = co_await ask<Method::kGossipForget>(server, request);
    if (!told.ok())
      core_.log.warn("a server still knows one that left", {{"server", server.name}, {"error", told.error()}});
  }
  co_return true;
}

bool Federation::knows(std::string_view region) const {
  return std::ranges::any_of(core_.abroad, [&](const FarServer& far) { return far.server.region == region; });
}

io::Task<Outcome<std::shared_ptr<endpoint::Caller>>> Federation::way_to(std::string region, io::Deadline deadline) {
  if (!knows(region)) co_return endpoint::no_path_to_region();
  Way& way = routes_.try_emplace(region, core_.loop).first->second;
  const MonoTime asked = core_.loop.now();
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await way.dialling.take(deadline));
  if (way.connection != nullptr && way.connection->session->open_for_use()) co_return way.connection->caller;
  if (way.failed > asked) co_return endpoint::no_path_to_region();  // all were tried while this call waited
  std::vector<FarServer> there = core_.abroad;
  std::erase_if(there, [&](const FarServer& far) { return far.server.region != region; });
  if (!there.empty()) std::ranges::rotate(there, there.begin() + static_cast<ptrdiff_t>(core_.rng.below(there.size())));
  // The failed ones last: it may be datagrams alone that do not get through.
  std::ranges::stable_partition(there, &FarServer::alive);
  for (const FarServer& far : there) {
    Result<connections::ConnectionPtr> made = co_await dial(far.server);
    if (made.ok()) {
      way.connection = *std::move(made);
      co_return way.connection->caller;
    }
    core_.log.debug("a server of another region is not reached",
                    {{"server", far.server.name}, {"error", made.error()}});
  }
  way.failed = core_.loop.now();
  co_return endpoint::no_path_to_region();
}

}  // namespace steppe::server
