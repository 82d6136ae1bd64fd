#include "agent/server/membership/replica.h"

#include <algorithm>
#include <format>

#include "agent/raft/log.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/key_keeper.h"
#include "agent/server/membership/shared_keys.h"
#include "agent/server/membership/staged_store.h"
#include "agent/server/membership/state_image.h"
#include "agent/server/nodes/failure_detector.h"
#include "agent/server/services/dead_hosts.h"
#include "agent/state/persist.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

// Entries free a little each. What a long reader has held would stay in a cluster that writes nothing.
io::Task<void> free_old_versions(state::Store& store, io::Loop& loop, std::stop_token stop) {
  while ((co_await io::sleep_for(loop, std::chrono::seconds(5), stop)).ok()) co_await free_replaced_state(store, loop);
}

// A copy of the directory is no way back: it has forgotten votes and acknowledged writes, and may win an election without them.
Error with_way_back(const Error& error) {
  if (error.code() != Code::kCorrupt) return error;
  return {Code::kCorrupt,
          std::format("{}. If most other servers are running, move the directory \"server\" of this agent's data_dir "
                      "away and start the agent again: it joins as a new server and gets the state from them. If not, "
                      "run `operator cluster recover` on an undamaged server, or restore an `operator snapshot save` "
                      "file into a new cluster. Never start a server from an earlier copy of its directory",
                      error.message())};
}

}  // namespace

// Committed entries and snapshots to the server's state.
class Replica::Machine final : public raft::StateMachine {
 public:
  // `replaced` is called when an entry put another state in this one's place.
  Machine(Server& server, io::Loop& loop, std::function<void()> replaced)
      : server_(server), loop_(loop), replaced_(std::move(replaced)) {}

  Result<> apply(std::span<const raft::Entry> committed) override {
    const uint64_t restored = server_.store().snapshot().restored_index();
    for (const raft::Entry& entry : committed) STEPPE_TRY_VOID(server_.apply(entry.index, as_bytes(entry.data)));
    if (server_.store().snapshot().restored_index() != restored) replaced_();
    return {};
  }

  std::unique_ptr<raft::SnapshotSource> capture() override {
    return std::make_unique<StateImage>(server_.store().snapshot(), loop_);
  }

  io::Task<Result<>> restore(raft::SnapshotSource& image) override {
    return StagedStore::restore(server_.store(), loop_, image);
  }

  std::unique_ptr<raft::StagedState> stage() override { return std::make_unique<StagedStore>(server_.store(), loop_); }

 private:
  Server& server_;
  io::Loop& loop_;
  std::function<void()> replaced_;
};

class Replica::Proposals final : public Proposer {
 public:
  explicit Proposals(raft::Node& node) : node_(node) {}
  io::Task<Result<uint64_t>> propose(std::string entry, Patience patience) override {
    io::Deadline forever;
    using enum raft::Node::OnFullDisk;
    // The job that the owner stops may be the one that fills the disk.
    const bool stops_job = load_le<uint32_t>(entry.data() + 4) == schema::LOG_JOB_DEREGISTER;
    const auto full = patience == Patience::kWait ? kWait : stops_job ? kUseReserve : kRefuse;
    return node_.propose(std::move(entry), std::move(forever), full);
  }

 private:
  raft::Node& node_;
};

struct Replica::Round {
  explicit Round(io::Loop& loop) : over(loop) {}
  io::Event over;
  bool leads = false;
};

Replica::Replica(Parts parts, Settings settings, ServerInfo own, Joining joining)
    : parts_(std::move(parts)),
      joining_(std::move(joining)),
      own_(std::move(own)),
      scope_(parts_.loop),
      changed_(parts_.loop),
      enrolled_(parts_.loop),
      writing_(parts_.loop, 1),
      duties_(parts_.loop) {
  server_ = std::make_unique<Server>(parts_.loop, parts_.rng, parts_.logger, parts_.metrics, std::move(settings));
  machine_ = std::make_unique<Machine>(*server_, parts_.loop, [this] {
    scope_.spawn(free_replaced_state(server_->store(), parts_.loop));
    changed_.pulse();
  });
  const auto by_raft_id = [this](raft::PeerId id) { return find_raft_member(servers(), id); };
  const auto by_server_id = [this](std::string_view id) { return find_server(servers(), id); };
  lanes_ =
      std::make_unique<RaftLanes>(parts_.loop, parts_.conn_pool, parts_.logger,
                                  RaftLanes::Members{.by_raft_id = by_raft_id,
                                                     .by_server_id = by_server_id,
                                                     .own = [this] { return own_; },
                                                     .met = [this](ServerInfo server) { meet(std::move(server)); }});
  server_->core().reaches = [this](const ServerInfo& server) {
    // Until there is a cluster, the servers are those that have just answered.
    return server.id == own_.id || !identity_.enrolled() || parts_.conn_pool.server(server.id) != nullptr;
  };
  keys_ = std::make_unique<KeyKeeper>(KeyKeeper::Parts{.loop = parts_.loop,
                                                       .rng = parts_.rng,
                                                       .logger = parts_.logger,
                                                       .directory = parts_.directory,
                                                       .conn_pool = parts_.conn_pool,
                                                       .core = server_->core()});
  server_->core().still_leads = [this](io::Deadline deadline) { return still_leads(std::move(deadline)); };
  Federation::Parts of_regions{
      .core = core(), .conn_pool = parts_.conn_pool, .directory = parts_.directory, .own = own_};
  // What a machine joins are its like, perhaps thousands.
  if (!joining_.as_needed) of_regions.to_join = [this] { return places(); };
  federation_ = std::make_unique<Federation>(std::move(of_regions));
  shared_keys_ = std::make_unique<SharedKeys>(core(), parts_.conn_pool, parts_.directory, *federation_);
  failure_detector_ = std::make_unique<FailureDetector>(core(), parts_.conn_pool);
}

Replica::~Replica() = default;

void Replica::fail(const Error& error) {
  parts_.logger.error("the server cannot go on", {{"error", error}});
  if (on_failure) on_failure(error);
}

const std::vector<ServerInfo>& Replica::servers() const { return server_->core().servers; }
state::Snapshot Replica::snapshot() { return server_->store().snapshot(); }
Core& Replica::core() { return server_->core(); }
void Replica::reach_nodes_by(endpoint::Caller& nodes) { server_->reach_nodes_by(nodes); }

void Replica::add_methods(endpoint::Dispatcher& dispatcher) {
  using endpoint::Method;
  server_->add_methods(dispatcher);
  keys_->add_methods(dispatcher);
  federation_->add_methods(dispatcher);
  shared_keys_->add_methods(dispatcher);
  failure_detector_->add_methods(dispatcher);
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(parts_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return (this->*member)(request, call, reply);
    });
  };
  add.operator()<Method::kServerLook>(&Replica::answer_look);
  add.operator()<Method::kServerFound>(&Replica::answer_found);
  add.operator()<Method::kServerJoin>(&Replica::answer_join);
  add.operator()<Method::kServerBarrier>(&Replica::answer_barrier);
  const LedMethods methods{dispatcher, core(), *this};
  methods.add<Method::kNodeHistory>(&Replica::answer_history);
}

// A log without the file is from a program that knew no other servers: it was member 1, alone.
io::Task<Result<>> Replica::find_identity() {
  STEPPE_CO_TRY(std::optional<ServerIdentity> known, co_await read_identity(parts_.directory));
  if (known && known->drops_log) {
    STEPPE_CO_TRY_VOID(co_await drop_log());
    known->drops_log = false;
  }
  if (known && known->recovering) {
    co_return Error(Code::kUnavailable,
                    "the recovery of this server was begun and not ended: run `operator cluster recover` again");
  }
  STEPPE_CO_TRY(const std::vector<io::Directory::Entry> files, co_await parts_.raft_directory.list());
  const bool has_log = raft::holds_log(files);
  if (std::ranges::contains(files, "peers.json", &io::Directory::Entry::name)) {
    co_return Error(
        Code::kUnsupported,
        "raft/peers.json is not read: remove it, and recover a cluster that lost its quorum by `operator cluster "
        "recover` with this agent's data_dir");
  }
  if (known && known->began && !has_log) {
    co_return Error(Code::kCorrupt, "the server's log is gone, and with it what it promised to the others");
  }
  identity_ = known ? *std::move(known) : ServerIdentity{.id = Uuid::random(parts_.rng).text()};
  own_.id = identity_.id;
  own_.raft_id = identity_.raft_id;
  if (!identity_.enrolled()) {
    STEPPE_CO_TRY(promise_, co_await read_promise(parts_.directory, identity_.id));
  }
  // One that was removed knows whom to ask for a new place.
  for (const ServerInfo& server : identity_.servers) {
    auto address = connections::ServerAddress::parse(server.rpc_address, 4647);
    if (identity_.enrolled() || server.id == own_.id || !address.ok()) continue;
    joining_.others.push_back(*std::move(address));
    joining_.expects = 0;
    was_member_ = true;
  }
  const bool alone = joining_.others.empty() && joining_.expects == 1;
  if (!identity_.enrolled() && (has_log || alone)) {
    own_.raft_id = identity_.raft_id = 1;
    identity_.cluster_id = Uuid::random(parts_.rng).text();
    identity_.founder = true;
    identity_.older = has_log;
  }
  // An address may be another one than last time.
  std::erase_if(identity_.servers, [this](const ServerInfo& server) { return server.id == own_.id; });
  identity_.servers.push_back(own_);
  server_->core().servers = identity_.servers;
  const Result<> written = co_await write_identity(parts_.directory, identity_);
  if (written.ok() || written.error().code() != Code::kExhausted) co_return written;

  // A full disk must not keep a member from starting. Its list of servers is only a help in finding them.
  STEPPE_CO_TRY(std::optional<ServerIdentity> on_disk, co_await read_identity(parts_.directory));
  if (on_disk) on_disk->servers = identity_.servers;
  co_return on_disk == identity_ ? Result<>() : written;
}

io::Task<Result<>> Replica::start() {
  if (const Result<> found = co_await find_identity(); !found.ok()) co_return with_way_back(found.error());
  STEPPE_CO_TRY_VOID(co_await keys_->read());
  STEPPE_CO_TRY_VOID(co_await shared_keys_->read());
  parts_.conn_pool.set_server(identity_.id, identity_.cluster_id);
  scope_.spawn(follow_leadership());
  if (identity_.enrolled()) co_return co_await begin();
  scope_.spawn(look_for_cluster());
  if (joining_.as_needed) scope_.spawn(shared_keys_->follow(scope_.token()));
  co_return Result<>();
}

io::Task<Result<>> Replica::begin() {
  STEPPE_ASSERT(node_ == nullptr);
  STEPPE_CO_TRY(const std::vector<io::Directory::Entry> files, co_await parts_.raft_directory.list());
  parts_.conn_pool.set_server(identity_.id, identity_.cluster_id);
  raft::NodeSettings settings = server_->core().settings.raft;
  settings.id = identity_.raft_id;
  if (identity_.founder) {
    for (const ServerInfo& server : identity_.servers) settings.boot.push_back(server.raft_id);
    std::ranges::sort(settings.boot);
  }
  const auto lead_it = [this](const raft::Leadership& leadership) { lead(leadership); };
  const auto failed = [this](const Error& error) { fail(error); };
  const auto diverged = [this](const Error& error) { scope_.spawn(leave_diverged(error)); };
  node_ = std::make_unique<raft::Node>(raft::Node::Parts{.loop = parts_.loop,
                                                         .rng = parts_.rng,
                                                         .directory = parts_.raft_directory,
                                                         .transport = *lanes_,
                                                         .machine = *machine_,
                                                         .logger = parts_.logger,
                                                         .on_leadership = lead_it,
                                                         .on_failure = failed,
                                                         .wrap_log = {},
                                                         .on_diverged = diverged,
                                                         .pace = &parts_.conn_pool.pace()},
                                       std::move(settings));
  if (const Result<> started = co_await node_->start(); !started.ok()) co_return with_way_back(started.error());
  // Before the next wait, during which a sole server may begin to lead, and has to migrate its rows.
  proposals_ = std::make_unique<Proposals>(*node_);
  server_->set_proposer(proposals_.get());
  if (node_->log_was_damaged()) own_.log_damaged_at = parts_.loop.wall().unix_ns;
  // Of a log that was there already; a founder's has entries from the start that no disk holds yet.
  if (!identity_.began && raft::holds_log(files)) {
    STEPPE_CO_TRY_VOID(co_await parts_.raft_directory.sync());
    identity_.began = true;
    STEPPE_CO_TRY_VOID(co_await keep(identity_));
  }
  lanes_->attach(*node_, identity_.cluster_id);
  learn_servers();
  scope_.spawn(watch_servers());
  scope_.spawn(announce());
  scope_.spawn(keys_->fetch_missing(scope_.token()));
  scope_.spawn(watch_membership());
  scope_.spawn(watch_trouble());
  scope_.spawn(free_old_versions(server_->store(), parts_.loop, scope_.token()));
  // What a machine joins are its like, perhaps thousands, and each of them asks by itself.
  if (!joining_.as_needed) scope_.spawn(invite_others());
  scope_.spawn(failure_detector_->listen(scope_.token()));
  co_return Result<>();
}

// Beside those that the state names: a server that is behind could not answer one that joined, or moved, after the end of
// its log. It would stay behind.
void Replica::meet(ServerInfo server) {
  const ServerInfo* known = find_server(servers(), server.id);
  if (known != nullptr && known->rpc_address == server.rpc_address) return;
  const auto [met, first] = met_.try_emplace(server.id);
  if (first && known != nullptr) met->second.instead_of = known->rpc_address;
  met->second.server = std::move(server);
  learn_servers();
}

// The state's rows win over what was last known, and name those that came since.
void Replica::learn_servers() {
  const state::Snapshot snapshot = server_->store().snapshot();
  std::vector<ServerInfo> now = stored_servers(snapshot);
  if (now.empty()) now = identity_.servers;
  const raft::ConfState members = node_->members();
  const auto votes = [&](const ServerInfo& server) {
    return std::ranges::contains(members.voters, server.raft_id) ||
           std::ranges::contains(members.voters_outgoing, server.raft_id);
  };
  // Its removal may need its own vote.
  for (const ServerInfo& server : servers()) {
    if (find_server(now, server.id) == nullptr && votes(server)) met_.try_emplace(server.id, Met{.server = server});
  }
  std::erase_if(met_, [&](const auto& entry) {
    const auto& [id, met] = entry;
    const auto row = std::ranges::find(now, id, &ServerInfo::id);
    if (row == now.end()) {
      const bool counts = met.server.raft_id > kFirstAssignedRaftId + snapshot.index() || votes(met.server);
      if (counts) now.push_back(met.server);
      return !counts;
    }
    if (row->rpc_address != met.instead_of) return true;  // written down since
    row->rpc_address = met.server.rpc_address;
    return false;
  });
  std::vector<connections::ServerAddress> addresses = elsewhere_;
  addresses.insert(addresses.end(), found_.begin(), found_.end());
  for (ServerInfo& server : now) {
    if (server.id == own_.id) continue;
    if (auto address = connections::ServerAddress::parse(server.rpc_address, 4647); address.ok())
      addresses.push_back(*std::move(address));
  }
  server_->core().servers = std::move(now);
  parts_.conn_pool.hold(std::move(addresses));
}

io::Task<Result<>> Replica::keep(ServerIdentity identity) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  if (left_ && !identity.drops_log) co_return Result<>();
  co_return co_await write_identity(parts_.directory, std::move(identity));
}

// The log counts as begun only once something in it is durable: a server that loses its power before that starts anew.
io::Task<void> Replica::watch_servers() {
  io::Event stored(parts_.loop);
  while (!scope_.token().stop_requested()) {
    auto watch = server_->store().watches().wait({state::WatchKey::item(tables::kServers, {})},
                                                 [&stored](uint64_t) { stored.pulse(); });
    learn_servers();
    ServerIdentity now = identity_;
    now.servers = servers();
    now.began = now.began || node_->metrics().log.syncs != 0;
    if (now != identity_) {
      identity_ = now;
      Result<> written = co_await keep(std::move(now));
      if (!written.ok()) parts_.logger.warn("the list of servers is not kept", {{"error", written.error()}});
      continue;
    }
    if (!watch.ok()) (void)co_await io::sleep_for(parts_.loop, std::chrono::seconds(1), scope_.token());
    else (void)co_await stored.wait({.stop = scope_.token()});
  }
}

void Replica::refuse_without_space() {
  if (node_ != nullptr) node_->refuse_without_space();
}

io::Task<void> Replica::stop() {
  if (node_ != nullptr) node_->announce_stop();
  scope_.request_stop();
  enrolled_.set();
  co_await scope_.join();
  co_await federation_->stop();
  if (office_) office_->request_stop();
  if (established_) co_await server_->revoke();
  established_ = false;
  co_await duties_.join();
  co_await server_->stop();
  if (node_ != nullptr) co_await node_->stop();
  co_await lanes_->stop();
}

raft::NodeMetrics Replica::metrics() const { return node_ == nullptr ? raft::NodeMetrics() : node_->metrics(); }

const ServerInfo* Replica::leader() const {
  if (node_ == nullptr || node_->leadership().leader == 0) return nullptr;
  return find_raft_member(servers(), node_->leadership().leader);
}

void Replica::lead(const raft::Leadership& leadership) {
  wanted_ = leadership.established;
  if (!wanted_ && leadership.leader != identity_.raft_id) {
    const ServerInfo* leader = find_raft_member(servers(), leadership.leader);
    server_->set_leader(leader == nullptr ? "" : leader->rpc_address);
  }
  changed_.pulse();
}

struct HowFar {
  explicit HowFar(io::Loop& loop) : answered(loop) {}
  io::Event answered;
  Result<uint64_t> index = Error(Code::kUnavailable, "no leader says how far the log is");
};

// A question that was sent before a call says nothing of what was committed in between: the call takes the next one.
io::Task<Result<>> Replica::catch_up(io::Deadline deadline) {
  if (node_ == nullptr || leader() == nullptr) co_return Error(Code::kUnavailable, "no leader is known");
  if (node_->starved()) co_return Error(*node_->starved());
  if (node_->stalled()) co_return Error(Code::kUnavailable, trouble());
  if (next_question_ == nullptr) next_question_ = std::make_shared<HowFar>(parts_.loop);
  const std::shared_ptr<HowFar> question = next_question_;
  if (!std::exchange(asking_, true)) scope_.spawn(ask_how_far(question));
  STEPPE_CO_TRY_VOID(co_await question->answered.wait(deadline));
  if (!question->index.ok()) co_return question->index.error();
  co_return co_await server_->core().commands.wait_applied(*question->index, deadline);
}

io::Task<void> Replica::ask_how_far(std::shared_ptr<HowFar> asked) {
  while (asked != nullptr) {
    next_question_.reset();
    const ServerInfo* leader = this->leader();
    const connections::ConnectionPtr there = leader == nullptr ? nullptr : parts_.conn_pool.server(leader->id);
    if (there != nullptr) {
      const io::Deadline soon = io::Deadline::in(parts_.loop, paced(std::chrono::seconds(2)), scope_.token());
      const endpoint::CallContext context{.home = &parts_.loop, .deadline = soon};
      auto reply = co_await there->caller->call<endpoint::Method::kServerBarrier>({}, context);
      asked->index = reply.ok() ? Result<uint64_t>((*reply)->index()) : Result<uint64_t>(reply.error());
    }
    asked->answered.set();
    asked = next_question_;
  }
  asking_ = false;
}

io::Task<endpoint::Outcome<>> Replica::answer_barrier(const schema::EmptyRequest&, const Call& call,
                                                      schema::ServerBarrierReply& reply) {
  if (!established_) co_return endpoint::no_cluster_leader();
  STEPPE_CO_TRY_VOID(co_await node_->barrier(call.deadline()));
  reply.set_index(server_->applied_index());
  co_return endpoint::Outcome<>();
}

// All who ask while a round is under way share the next one, so that many reads cost the others one heartbeat.
io::Task<endpoint::Outcome<>> Replica::still_leads(io::Deadline deadline) {
  if (node_ == nullptr || scope_.token().stop_requested()) co_return endpoint::no_cluster_leader();
  if (members().voters == std::vector{identity_.raft_id}) co_return endpoint::Outcome<>();
  if (next_round_ == nullptr) next_round_ = std::make_shared<Round>(parts_.loop);
  const std::shared_ptr<Round> round = next_round_;
  if (!std::exchange(confirming_, true)) scope_.spawn(ask_whether_we_lead());
  Result<> answered = co_await round->over.wait(std::move(deadline));
  if (!answered.ok() || !round->leads) co_return endpoint::no_cluster_leader();
  co_return endpoint::Outcome<>();
}

io::Task<void> Replica::ask_whether_we_lead() {
  while (next_round_ != nullptr) {
    const std::shared_ptr<Round> round = std::exchange(next_round_, nullptr);
    const io::Deadline soon = io::Deadline::in(parts_.loop, paced(std::chrono::seconds(5)), scope_.token());
    round->leads = (co_await node_->barrier(soon)).ok();
    round->over.set();
  }
  confirming_ = false;
}

// Leader duties begin and end one after the other, whatever raft does in between. Those on a state that was replaced as a
// whole end, too, and begin anew.
io::Task<void> Replica::follow_leadership() {
  while (!scope_.token().stop_requested()) {
    const uint64_t restored = snapshot().restored_index();
    const bool wanted = wanted_ && !resting_ && (!established_ || restored == duties_on_);
    // Nobody is served from the state of a cluster that another took the place of.
    if (wanted && !established_ && co_await yields()) co_return;
    // No request or duty meets rows that are not migrated. After a failure, tend_members() tries again and reports it.
    if (wanted && !established_) (void)co_await bring_up_to_date();
    if (wanted != established_) {
      if (wanted && (!wanted_ || resting_)) continue;  // it has asked the others in between
      established_ = wanted;
      if (established_) {
        parts_.logger.info("cluster leadership acquired");
        duties_on_ = restored;
        at_work_ = true;
        server_->establish();
        streaks_.clear();
        office_ = std::make_unique<std::stop_source>();
        duties_.spawn(
            core().duties.run(Duty::kServers, std::bind_front(&Replica::tend_members, this), office_->get_token()));
        duties_.spawn(failure_detector_->judge(office_->get_token()));
        duties_.spawn(withdraw_dead_hosts(core(), parts_.conn_pool.network(), office_->get_token()));
      } else {
        if (wanted_) parts_.logger.info("the leader restarts its duties after a restore");
        else parts_.logger.warn("cluster leadership lost");
        office_->request_stop();
        co_await duties_.join();
        co_await server_->revoke();
        at_work_ = false;
        if (const ServerInfo* now = leader(); now != nullptr) server_->set_leader(now->rpc_address);
      }
      changed_.pulse();
      continue;
    }
    io::Deadline until{.stop = scope_.token()};
    static_cast<void>(co_await changed_.wait(std::move(until)));
  }
}

}  // namespace steppe::server
