// How a server that is in no cluster comes into one: founding.h has the rules.
#include <algorithm>
#include <format>
#include <set>

#include "agent/schema/cluster.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/federation.h"
#include "agent/server/membership/replica.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr Duration kAnswer = std::chrono::seconds(5);
constexpr Duration kContactForgotten = std::chrono::minutes(1);
constexpr Duration kFirstInvitation = std::chrono::seconds(1), kRarestInvitation = std::chrono::seconds(15);

// One call on a connection of its own, which is closed behind it. kNotFound: that server is of another region.
template <Method M>
io::Task<Outcome<std::unique_ptr<typename endpoint::Messages<M>::Reply>>> ask(
    io::Loop& loop, connections::Pool& conn_pool, connections::ServerAddress address,
    const typename endpoint::Messages<M>::Request& request, std::stop_token stop) {
  const io::Deadline soon = io::Deadline::in(loop, kAnswer, std::move(stop));
  STEPPE_CO_TRY(const connections::ConnectionPtr connection, co_await conn_pool.dial(std::move(address), soon));
  if (connection->peer.role == endpoint::CertificateRole::kOtherRegion) {
    connection->session->close();
    co_return Error(Code::kNotFound, std::format("it is of region \"{}\", this server of region \"{}\"",
                                                 connection->peer.card.region, conn_pool.card().region));
  }
  auto reply = co_await connection->caller->call<M>(request, {.home = &loop, .deadline = soon});
  connection->session->close();
  co_return reply;
}

// The addresses that the connected servers of `cluster_id` have for members, where they differ from those in `known`.
// After two servers have moved, only a third knows where both are.
io::Task<std::vector<connections::ServerAddress>> addresses_by_hearsay(io::Loop& loop, connections::Pool& conn_pool,
                                                                       std::string cluster_id,
                                                                       std::vector<ServerInfo> known,
                                                                       std::stop_token stop) {
  std::vector<connections::ServerAddress> out;
  const schema::ServerLookRequest request;
  for (const connections::ConnectionPtr& other : conn_pool.servers()) {
    const io::Deadline soon = io::Deadline::in(loop, kAnswer, stop);
    const auto reply = co_await other->caller->call<Method::kServerLook>(request, {.home = &loop, .deadline = soon});
    if (!reply.ok() || (*reply)->cluster_id() != cluster_id) continue;

    for (const schema::ServerRecord& member : (*reply)->known()) {
      const bool is_news = member.id() != conn_pool.card().server_id &&
                           !std::ranges::contains(known, member.rpc_address(), &ServerInfo::rpc_address);
      const auto address = connections::ServerAddress::parse(member.rpc_address(), 4647);
      if (is_news && address.ok() && !std::ranges::contains(out, *address)) out.push_back(*address);
    }
  }
  co_return out;
}

std::string why_bound(const Promise& promise, const std::vector<SeenServer>& seen) {
  const ServerInfo& leader = promise.leader();
  if (std::ranges::any_of(seen, [&](const SeenServer& one) { return one.info.id == leader.id; }))
    return std::format("{} founds the cluster", leader.name);
  return std::format(
      "{} ({}) began to found a cluster with this server, and must say whether it did. If it is gone for good and no "
      "other server is in a cluster, stop this agent, delete the file \"server/promise\" in its data_dir and start it "
      "again",
      leader.name, leader.rpc_address);
}

}  // namespace

void Replica::set_address(std::string rpc_address) {
  const auto before = io::HostAddress::parse(own_.rpc_address, 4647);
  const auto now = io::HostAddress::parse(rpc_address, 4647);
  const auto http = io::HostAddress::parse(own_.http_address, 4646);
  if (before.ok() && now.ok() && http.ok() && http->host == before->host)
    own_.http_address = io::HostAddress{now->host, http->port}.text();

  own_.rpc_address = std::move(rpc_address);
}

void Replica::look_also_at(std::vector<connections::ServerAddress> found) {
  found_ = std::move(found);
  if (proposals_ != nullptr && !left_ && !scope_.token().stop_requested()) learn_servers();
}

// One name may stand for all servers: each of its addresses is one to ask.
io::Task<std::vector<connections::ServerAddress>> Replica::places() {
  std::vector<connections::ServerAddress> out;
  for (const connections::ServerAddress& other : std::vector(joining_.others)) {
    auto found = co_await connections::look_up(parts_.loop, other, scope_.token(), parts_.logger);
    if (!found.ok()) {
      note_reached(other.text(), found.error());
      continue;
    }
    for (const io::Address& one : *found) {
      connections::ServerAddress address{.host = one.ip, .port = one.port};
      if (!std::ranges::contains(out, address)) out.push_back(std::move(address));
    }
  }
  co_return out;
}

// Logged at the first failure, and again only after the address has answered.
void Replica::note_reached(const std::string& address, const Result<>& reached) {
  constexpr size_t kMostRemembered = 1000;
  // kExists: it is this server itself.
  if (reached.ok() || reached.error().code() == Code::kExists) {
    unanswered_.erase(address);
    return;
  }
  // A machine also dials these addresses as a client, which logs its own failures.
  const bool news = !joining_.as_needed && !scope_.token().stop_requested() && unanswered_.size() < kMostRemembered &&
                    unanswered_.insert(address).second;
  const char* message = "a server to join is not reached, and is tried again";
  if (news) parts_.logger.warn(message, {{"address", address}, {"error", reached.error()}});
  else parts_.logger.debug(message, {{"address", address}, {"error", reached.error()}});
}

void Replica::note_contact(const std::string& rpc_address) {
  if (std::ssize(contacts_) < kMostServers || contacts_.contains(rpc_address))
    contacts_[rpc_address] = parts_.loop.now();
}

std::vector<connections::ServerAddress> Replica::contacts() {
  std::erase_if(contacts_, [this](const auto& entry) { return parts_.loop.now() - entry.second > kContactForgotten; });
  std::vector<connections::ServerAddress> out;
  for (const auto& [text, last] : contacts_) {
    if (auto address = connections::ServerAddress::parse(text, 4647); address.ok()) out.push_back(*std::move(address));
  }
  return out;
}

// Asks `asked`, those that have asked this server, and all that they know.
io::Task<std::vector<SeenServer>> Replica::look_around(std::vector<connections::ServerAddress> asked) {
  std::vector<SeenServer> seen;
  for (connections::ServerAddress& contact : contacts()) {
    if (!std::ranges::contains(asked, contact)) asked.push_back(std::move(contact));
  }
  refused_.clear();
  std::set<std::string> replaced;
  schema::ServerLookRequest request;
  fill_record(own_, *request.mutable_asker());
  // Grows while it is walked: a server names those that it knows.
  for (size_t at = 0; at < asked.size() && !scope_.token().stop_requested(); ++at) {
    auto reply = co_await ask<Method::kServerLook>(parts_.loop, parts_.conn_pool, asked[at], request, scope_.token());
    if (!reply.ok()) {
      const bool ourselves = reply.error().code() == Code::kExists;
      named_ = named_ || ourselves;
      if (reply.error().code() == Code::kDenied || reply.error().code() == Code::kNotFound)
        refused_ = reply.error().message();
      if (reply.error().code() != Code::kNotFound) note_reached(asked[at].text(), Error(reply.error()));
      continue;
    }
    note_reached(asked[at].text(), {});
    for (const std::string& cluster : (*reply)->replaces()) {
      if (cluster != (*reply)->cluster_id()) replaced.insert(cluster);
    }
    SeenServer one{
        .info = server_info((*reply)->self()), .cluster_id = (*reply)->cluster_id(), .expects = (*reply)->expects()};
    for (const schema::ServerRecord& record : (*reply)->known()) one.known.push_back(server_info(record));
    one.founds_with_any = (*reply)->founds_with_any();
    one.stays = (*reply)->stays();
    if (!identity_.enrolled() && contacts_.contains(one.info.rpc_address)) note_contact(one.info.rpc_address);
    for (const ServerInfo& other : one.known) {
      auto address = connections::ServerAddress::parse(other.rpc_address, 4647);
      const bool fresh = other.id != own_.id && address.ok() && !std::ranges::contains(asked, *address);
      if (fresh && asked.size() < 64) asked.push_back(*std::move(address));
    }
    const bool known = std::ranges::any_of(seen, [&](const SeenServer& other) { return other.info.id == one.info.id; });
    if (!known) seen.push_back(std::move(one));
  }

  // What is left of a replaced cluster may list more servers than its successor, but is not the one to join.
  std::erase_if(seen, [&](const SeenServer& one) { return replaced.contains(one.cluster_id); });
  co_return seen;
}

// Whatever is promised when its turn comes.
io::Task<Result<>> Replica::keep_promise() {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  co_return co_await write_promise(parts_.directory, promise_);
}

// Also asks those with whom this server has promised to found, and drops the promise if their answers make it void.
io::Task<std::vector<SeenServer>> Replica::look_with_promise() {
  std::vector<connections::ServerAddress> asked = co_await places();
  asked.insert(asked.begin(), found_.begin(), found_.end());
  const uint64_t given = promises_given_;
  for (const ServerInfo& founder : promise_.founders) {
    auto address = connections::ServerAddress::parse(founder.rpc_address, 4647);
    if (founder.id != own_.id && address.ok() && !std::ranges::contains(asked, *address))
      asked.push_back(*std::move(address));
  }
  std::vector<SeenServer> seen = co_await look_around(std::move(asked));
  // An answer from before the last promise says nothing about it.
  if (promise_.held() && given == promises_given_ && promise_.is_void(own_.id, seen)) {
    promise_ = {};
    (void)co_await keep_promise();  // a file that stays is found void again after the next start
  }
  co_return seen;
}

io::Task<void> Replica::look_for_cluster() {
  std::string said;
  while (!scope_.token().stop_requested() && !identity_.enrolled()) {
    if (co_await still_not_needed()) {
      (void)co_await enrolled_.wait(io::Deadline::in(parts_.loop, joining_.not_needed, scope_.token()));
      continue;
    }
    if (identity_.enrolled()) break;
    const std::vector<SeenServer> seen = co_await look_with_promise();
    if (identity_.enrolled() || scope_.token().stop_requested()) break;  // a founder asked us meanwhile
    const bool may_found = !joining_.as_needed || named_;
    FoundingStep step = next_step(own_, may_found ? joining_.expects : 0, seen);
    if (promise_.held() && (step.kind == FoundingStep::Kind::kWait || step.kind == FoundingStep::Kind::kFound))
      step = {.why = why_bound(promise_, seen)};
    // Those that ask us hear of all that we know.
    server_->core().servers = {own_};
    for (const SeenServer& one : seen) server_->core().servers.push_back(one.info);
    Result<> done = co_await take(step, seen);
    std::string why = done.ok() ? step.why : done.error().message();
    if (!refused_.empty()) why += std::format(" One does not talk to this server: {}", refused_);
    if (why != said && !identity_.enrolled()) parts_.logger.info("not in a cluster yet", {{"why", why}});
    said = why;
    if (identity_.enrolled()) break;
    const auto jitter =
        Duration(static_cast<int64_t>(parts_.rng.below(static_cast<uint64_t>(joining_.pause.count()) / 2 + 1)));
    const Duration pause = enough_ ? joining_.not_needed : joining_.pause / 2;
    (void)co_await enrolled_.wait(io::Deadline::in(parts_.loop, pause + jitter, scope_.token()));
  }
  if (scope_.token().stop_requested()) co_return;
  Result<> begun = co_await begin();
  if (!begun.ok()) fail(begun.error());
}

io::Task<Result<>> Replica::take(const FoundingStep& step, const std::vector<SeenServer>& seen) {
  switch (step.kind) {
    case FoundingStep::Kind::kWait: co_return Result<>();
    case FoundingStep::Kind::kFound: co_return co_await found(step.founders);
    case FoundingStep::Kind::kJoin: co_return co_await join(seen[step.at]);
    case FoundingStep::Kind::kTakePlace: break;
  }
  // Its founding reached the others and not us. We have never voted, so we begin where they began.
  const SeenServer& through = seen[step.at];
  ServerIdentity identity{.id = own_.id,
                          .cluster_id = through.cluster_id,
                          .raft_id = find_server(through.known, own_.id)->raft_id,
                          .servers = {},
                          .founder = true};
  for (const ServerInfo& server : through.known) {
    if (server.raft_id < kFirstAssignedRaftId) identity.servers.push_back(server);
  }
  co_return co_await enrol(std::move(identity));
}

// On disk first: from then on this server belongs to that cluster and to no other.
io::Task<Result<>> Replica::enrol(ServerIdentity identity) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  if (identity_.enrolled()) {
    if (identity_.cluster_id == identity.cluster_id) co_return Result<>();
    co_return Error(Code::kExists, std::format("this server is in cluster {}", identity_.cluster_id));
  }
  STEPPE_CO_TRY_VOID(co_await write_identity(parts_.directory, identity));
  if (promise_.held()) (void)co_await write_promise(parts_.directory, {});  // a member does not read the file
  promise_ = {};
  identity_ = std::move(identity);
  own_.raft_id = identity_.raft_id;
  contacts_.clear();
  server_->core().servers = identity_.servers;
  parts_.logger.info(
      "in a cluster",
      {{"cluster", identity_.cluster_id}, {"servers", identity_.servers.size()}, {"raft_id", identity_.raft_id}});
  enrolled_.set();
  co_return Result<>();
}

io::Task<Result<>> Replica::ask_founders(const std::vector<ServerInfo>& founders, const std::string& cluster_id,
                                         bool commit) {
  schema::ServerFoundRequest request;
  request.set_cluster_id(cluster_id);
  request.set_commit(commit);
  for (const ServerInfo& founder : founders) fill_record(founder, *request.add_founders());
  Result<> all;
  for (const ServerInfo& founder : founders) {
    if (founder.id == own_.id) continue;
    STEPPE_CO_TRY(connections::ServerAddress address, connections::ServerAddress::parse(founder.rpc_address, 4647));
    auto reply =
        co_await ask<Method::kServerFound>(parts_.loop, parts_.conn_pool, std::move(address), request, scope_.token());
    if (reply.ok() && (*reply)->agrees()) continue;
    const std::string why = reply.ok() ? (*reply)->reason() : reply.error().message();
    all = Error(Code::kUnavailable, std::format("{} does not found a cluster with us now: {}", founder.name, why));
    if (!commit) co_return all;
  }
  co_return all;
}

io::Task<Result<>> Replica::found(std::vector<ServerInfo> founders) {
  const std::string cluster_id = Uuid::random(parts_.rng).text();
  founding_ = true;
  Result<> agreed = co_await ask_founders(founders, cluster_id, false);
  if (!agreed.ok() || identity_.enrolled()) {
    founding_ = false;
    co_return agreed;
  }
  const ServerIdentity identity{.id = own_.id,
                                .cluster_id = cluster_id,
                                .raft_id = find_server(founders, own_.id)->raft_id,
                                .servers = founders,
                                .founder = true};
  // A write that failed may have reached the disk: from here on the founding cannot be given up.
  while (true) {
    const Result<> stored = co_await enrol(identity);
    if (stored.ok()) break;
    if (identity_.enrolled()) co_return stored;
    parts_.logger.error("the new cluster is not stored yet", {{"error", stored.error()}});
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(parts_.loop, joining_.pause, scope_.token()));
  }
  // Whoever does not hear it now sees it when it looks around.
  Result<> told = co_await ask_founders(founders, cluster_id, true);
  if (!told.ok()) parts_.logger.info("a founding server has not been notified yet", {{"error", told.error()}});
  co_return Result<>();
}

io::Task<Result<>> Replica::join(const SeenServer& through) {
  STEPPE_CO_TRY(connections::ServerAddress address, connections::ServerAddress::parse(through.info.rpc_address, 4647));
  schema::ServerJoinRequest request;
  fill_record(own_, *request.mutable_server());
  auto reply =
      co_await ask<Method::kServerJoin>(parts_.loop, parts_.conn_pool, std::move(address), request, scope_.token());
  if (!reply.ok())
    co_return Error(reply.error()).wrap(std::format("{} does not take this server in", through.info.name));
  co_return co_await take_seat(**reply);
}

io::Task<Result<>> Replica::take_seat(const schema::ServerJoinReply& reply) {
  enough_ = reply.enough();
  if (enough_)
    co_return Error(Code::kExists,
                    std::format("the cluster has {} servers and needs no other: this machine is a client of theirs",
                                reply.servers_size()));
  STEPPE_CO_TRY(ServerIdentity identity, identity_by(reply, own_.id));
  co_return co_await enrol(std::move(identity));
}

// Over the connection that it has as a client: thousands of machines ask this each minute.
io::Task<bool> Replica::still_not_needed() {
  const std::vector<connections::ConnectionPtr> held = parts_.conn_pool.servers();
  if (!std::exchange(enough_, false) || held.empty()) co_return false;
  schema::ServerJoinRequest request;
  fill_record(own_, *request.mutable_server());
  const io::Deadline soon = io::Deadline::in(parts_.loop, kAnswer, scope_.token());
  auto reply =
      co_await held.front()->caller->call<Method::kServerJoin>(request, {.home = &parts_.loop, .deadline = soon});
  if (reply.ok() && !identity_.enrolled()) (void)co_await take_seat(**reply);  // looking around says what is wrong
  co_return enough_;
}

// The others say nothing to who was removed: it asks them. Its log goes only after Raft's members are without it: until
// then its vote counts, and without its log nobody might ever lead again. One answer is enough from whoever is at least as
// far in the log as this server, and has seen it join.
io::Task<bool> Replica::was_removed() {
  const std::vector<ServerInfo> rows = stored_servers(snapshot());
  const bool listed = rows.empty() || find_server(rows, own_.id) != nullptr;
  // Who has no vote yet begins no election either, and believes for ever in the leader that it heard last.
  const bool votes = std::ranges::contains(node_->members().voters, identity_.raft_id);
  if (established_ || (listed && votes && leader() != nullptr)) co_return false;
  // In the log's indexes; founders: at once.
  const uint64_t before = kFirstAssignedRaftId + snapshot().log_offset();
  const uint64_t joined = identity_.raft_id <= before ? 1 : identity_.raft_id - before;
  schema::ServerLookRequest request;
  fill_record(own_, *request.mutable_asker());
  for (const connections::ConnectionPtr& other : parts_.conn_pool.servers()) {
    const io::Deadline soon = io::Deadline::in(parts_.loop, kAnswer, scope_.token());
    auto reply = co_await other->caller->call<Method::kServerLook>(request, {.home = &parts_.loop, .deadline = soon});
    if (!reply.ok() || (*reply)->cluster_id() != identity_.cluster_id) continue;
    const schema::ServerLookReply& there = **reply;
    const bool is_known =
        std::ranges::any_of(there.known(), [this](const schema::ServerRecord& known) { return known.id() == own_.id; });
    const bool is_member = std::ranges::contains(there.members(), identity_.raft_id);
    const bool knows_more = there.applied_index() >= std::max(joined, node_->metrics().applied);
    if (knows_more && !is_known && !is_member) co_return true;
  }
  co_return false;
}

io::Task<Result<>> Replica::start_anew() {
  ServerIdentity fresh{.id = Uuid::random(parts_.rng).text()};
  for (const ServerInfo& server : servers()) {
    if (server.id != own_.id) fresh.servers.push_back(server);
  }
  co_await node_->stop();
  // From here on the next start goes on with it, wherever this one is cut off.
  fresh.drops_log = left_ = true;
  STEPPE_CO_TRY_VOID(co_await keep(std::move(fresh)));
  co_return co_await drop_log();
}

io::Task<Result<>> Replica::drop_log() {
  STEPPE_CO_TRY(const std::vector<io::Directory::Entry> files, co_await parts_.raft_directory.list());
  for (const io::Directory::Entry& file : files) STEPPE_CO_TRY_VOID(co_await parts_.raft_directory.remove(file.name));
  co_return co_await parts_.raft_directory.sync();
}

io::Task<void> Replica::watch_membership() {
  int signs = 0, without_leader = 0;
  while (!scope_.token().stop_requested()) {
    (void)co_await io::sleep_for(parts_.loop, std::chrono::seconds(2), scope_.token());
    if (scope_.token().stop_requested() || leaving_) co_return;
    if (co_await yields()) co_return;
    without_leader = leader() == nullptr ? without_leader + 1 : 0;
    if (without_leader % 15 == 3) {
      elsewhere_ = co_await places();
      const auto heard =
          co_await addresses_by_hearsay(parts_.loop, parts_.conn_pool, identity_.cluster_id, servers(), scope_.token());
      elsewhere_.insert(elsewhere_.end(), heard.begin(), heard.end());
    }
    if (without_leader % 15 == 3 || !met_.empty()) learn_servers();
    if (co_await gives_up_alone()) co_return;
    const bool removed = co_await was_removed();
    signs = removed ? signs + 1 : 0;
    if (signs < 2 || leaving_) continue;
    // A member that was demoted needs a moment to fetch its new role, and then starts again as a client.
    const bool may_be_demoted = !own_.member_id.empty() && !snapshot().item(tables::kServers, own_.id);
    if (may_be_demoted && signs < 8) continue;
    if (std::exchange(yielding_, true)) co_return;
    // A server that has applied its own removal was running then: an operator wants it gone.
    const std::vector<ServerInfo> rows = stored_servers(snapshot());
    if (rows.empty() || find_server(rows, own_.id) != nullptr)
      co_return co_await rejoin("this server was removed from its cluster while it was away");
    const Result<> anew = co_await start_anew();
    fail(anew.ok() ? Error(Code::kDenied,
                           "this server was removed from its cluster: its log is dropped, and when it starts again it "
                           "joins as a new one")
                   : anew.error());
    co_return;
  }
}

// Those that this server is told to join may know nobody themselves, and may start at any time. So may a wiped server at
// the address of a member.
io::Task<void> Replica::invite_others() {
  std::set<connections::ServerAddress> elsewhere;  // this server itself, and other regions
  Duration pause = kFirstInvitation;
  while ((co_await io::sleep_for(parts_.loop, pause, scope_.token())).ok() && !yielding_ && !leaving_) {
    pause = std::min(2 * pause, kRarestInvitation);
    std::vector<connections::ServerAddress> invited = co_await places();
    for (const ServerInfo& member : servers()) {
      const auto address = connections::ServerAddress::parse(member.rpc_address, 4647);
      if (!address.ok()) continue;
      const connections::ServerAddress for_joining{.host = address->host, .port = member.serf_port};
      std::erase_if(invited, [&](const auto& one) { return one == *address || one == for_joining; });
      if (!reaches(member)) invited.push_back(*address);
    }
    schema::ServerLookRequest request;
    fill_record(own_, *request.mutable_asker());
    for (const connections::ServerAddress& address : invited) {
      if (elsewhere.contains(address)) continue;
      auto reply = co_await ask<Method::kServerLook>(parts_.loop, parts_.conn_pool, address, request, scope_.token());
      if (reply.ok()) {
        note_reached(address.text(), {});
        (void)why_not_joined(**reply);
        // yields() needs a connection, which a server that has a leader would not make.
        if (std::ranges::contains((*reply)->replaces(), identity_.cluster_id)) look_also_at({address});
      } else if (reply.error().code() == Code::kExists || reply.error().code() == Code::kNotFound) {
        elsewhere.insert(address);
      } else if (!std::ranges::contains(servers(), address.text(), &ServerInfo::rpc_address)) {
        note_reached(address.text(), Error(reply.error()));  // the pool logs members
      }
    }
  }
}

// Of a server that has answered an invitation. Empty: it is in this cluster, or one of the two goes to the other.
std::string Replica::why_not_joined(const schema::ServerLookReply& other) {
  if (!identity_.enrolled() || other.cluster_id().empty() || other.cluster_id() == identity_.cluster_id) return {};
  if (may_give_up_cluster()) note_contact(other.self().rpc_address());
  if (may_give_up_cluster() || (other.known_size() <= 1 && !other.stays())) return {};
  return std::format("it is in another cluster ({}), as this server is ({}): clusters are not merged",
                     other.cluster_id(), identity_.cluster_id);
}

io::Task<Replica::Joined> Replica::join_others(std::vector<connections::ServerAddress> others) {
  Joined out;
  schema::ServerLookRequest request;
  fill_record(own_, *request.mutable_asker());
  for (const connections::ServerAddress& address : others) {
    auto reply = co_await ask<Method::kServerLook>(parts_.loop, parts_.conn_pool, address, request, scope_.token());
    std::string wrong;
    if (!reply.ok() && reply.error().code() == Code::kNotFound && identity_.enrolled()) {
      const Outcome<> federated = co_await federation_->join(address);
      if (!federated.ok()) wrong = federated.error().message();
    } else {
      wrong = reply.ok() ? why_not_joined(**reply) : reply.error().message();
    }
    if (wrong.empty()) {
      ++out.count;
      if (!identity_.enrolled() && !std::ranges::contains(joining_.others, address)) joining_.others.push_back(address);
    } else {
      out.error += std::format("{}{}: {}", out.error.empty() ? "" : "; ", address.text(), wrong);
    }
  }
  if (out.count == 0 || identity_.enrolled()) co_return out;
  (void)co_await enrolled_.wait(io::Deadline::in(parts_.loop, std::chrono::seconds(15), scope_.token()));
  co_return out;
}

io::Task<Outcome<>> Replica::answer_look(const schema::ServerLookRequest& request, const Call&,
                                         schema::ServerLookReply& reply) {
  const schema::ServerRecord& asker = request.asker();
  // A member that has moved and hears no leader may send no Raft message, so this is how its address becomes known.
  if (proposals_ != nullptr && !left_ && !asker.rpc_address().empty() && find_server(servers(), asker.id()) != nullptr)
    meet(server_info(asker));

  // A machine that is a server as needed finds the founders by itself, and may be one of thousands.
  const bool may_move = !identity_.enrolled() || may_give_up_cluster();
  if (may_move && !asker.rpc_address().empty() && (!asker.as_needed() || asker.raft_id() != 0))
    note_contact(asker.rpc_address());
  reply.set_founds_with_any(!identity_.enrolled() && joining_.expects == 0 && !was_member_);
  reply.set_stays(!may_move || (founding_ && !identity_.enrolled()));
  fill_record(own_, *reply.mutable_self());
  reply.set_cluster_id(identity_.cluster_id);
  if (!identity_.enrolled()) reply.set_expects(static_cast<uint32_t>(joining_.expects));
  for (const ServerInfo& server : servers()) fill_record(server, *reply.add_known());
  for (std::string& cluster : replaced_clusters()) reply.add_replaces(std::move(cluster));
  if (node_ == nullptr) co_return Outcome<>();
  reply.set_applied_index(node_->metrics().applied);
  const raft::ConfState members = node_->members();
  for (const auto* list : {&members.voters, &members.voters_outgoing, &members.learners, &members.learners_next})
    for (const raft::PeerId id : *list) reply.add_members(id);
  co_return Outcome<>();
}

io::Task<Outcome<>> Replica::answer_found(const schema::ServerFoundRequest& request, const Call&,
                                          schema::ServerFoundReply& reply) {
  const auto refuse = [&reply](std::string why) { reply.set_reason(std::move(why)); };
  std::vector<ServerInfo> founders;
  for (const schema::ServerRecord& record : request.founders()) founders.push_back(server_info(record));
  const ServerInfo* place = find_server(founders, own_.id);
  if (place == nullptr || place->raft_id == 0 || request.cluster_id().empty()) {
    refuse("this server is none of the founders");
  } else if (identity_.enrolled()) {
    reply.set_agrees(identity_.cluster_id == request.cluster_id());
    if (!reply.agrees()) refuse(std::format("it is in cluster {}", identity_.cluster_id));
  } else if (was_member_) {
    refuse("it waits for the cluster that it was in");
  } else if (joining_.expects != 0 && std::ssize(founders) != joining_.expects) {
    refuse(std::format("its bootstrap_expect is {}, not {}", joining_.expects, founders.size()));
  } else if (founding_ || !promise_.allows(founders.front())) {
    refuse("another server founds a cluster with it");
  } else if (request.commit()) {
    const raft::PeerId raft_id = place->raft_id;
    ServerIdentity identity{.id = own_.id,
                            .cluster_id = request.cluster_id(),
                            .raft_id = raft_id,
                            .servers = std::move(founders),
                            .founder = true};
    STEPPE_CO_TRY_VOID(co_await enrol(std::move(identity)));
    reply.set_agrees(true);
  } else {
    promise_ = {.cluster_id = request.cluster_id(), .founders = std::move(founders)};
    ++promises_given_;
    STEPPE_CO_TRY_VOID(co_await keep_promise());
    // It may have joined a cluster while it wrote.
    reply.set_agrees(!identity_.enrolled() && promise_.cluster_id == request.cluster_id());
    if (!reply.agrees()) refuse("it has gone on without this founding");
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
