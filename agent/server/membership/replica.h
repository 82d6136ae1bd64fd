#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/raft/node.h"
#include "agent/server/core/servers.h"
#include "agent/server/membership/autopilot.h"
#include "agent/server/membership/founding.h"
#include "agent/server/membership/promise.h"
#include "agent/server/membership/raft_lanes.h"
#include "agent/server/server.h"
#include "agent/telemetry/registry.h"
#include "init/base/log.h"
#include "init/io/disk.h"

namespace steppe::schema {
class LogRestore;
}

namespace steppe::server {

struct HowFar;
class Federation;
class FailureDetector;
class KeyKeeper;
class SharedKeys;

// A server as a member of its cluster: who it is, how it comes into a cluster, consensus, state and leader duties tied
// together. Loop thread only.
//
//   state      events -> next
//   new        start(): in a cluster already, or told to be one alone -> member
//              start(): none yet -> looking
//   looking    found together with others, or taken in by a cluster -> member
//   member     leads or follows, until stop()
//   member     removed while it runs -> on_failure: its log is dropped, as the others have it, and the next start looks for a
//              place as a new server
//   member     removed while it was away; alone, empty and invited; its log cannot follow the leader's; its cluster was
//              recovered without it -> the same, and rejoins() asks for that next start at once
class Replica {
 public:
  struct Parts {
    io::Loop& loop;
    Rng& rng;
    log::Logger logger;
    telemetry::Registry& metrics;
    io::Directory& directory;  // the server's own; its file "identity" lies there
    io::Directory& raft_directory;  // the log's, below it
    connections::Pool& conn_pool;
  };
  struct Joining {
    int64_t expects = 1;  // bootstrap_expect; 0: founds nothing
    std::vector<connections::ServerAddress> others;  // whom to ask; empty with expects 1: founds a cluster alone
    Duration pause = std::chrono::seconds(1);
    // A machine that is a server only while there are too few: others() names those that may found a cluster, this one among
    // them or not. Where it is not needed the agent works as a client and asks again after `not_needed`.
    bool as_needed = false;
    Duration not_needed = std::chrono::minutes(1);
    size_t target = 3;  // servers that the cluster keeps while this one leads (server_selection.h)
    bool discard_alone = false;  // a machine that ran alone joins others though it has jobs
    AutopilotRules autopilot = {};  // until an operator stores a configuration
    Duration release_clients_after = std::chrono::seconds(3);  // of trouble(); an ordinary election is over sooner
  };

  // `own` without its ids. What is handed in outlives the replica.
  Replica(Parts parts, Settings settings, ServerInfo own, Joining joining);
  ~Replica();

  void add_methods(endpoint::Dispatcher& dispatcher);
  // Recovers the log and the state, or begins to look for a cluster. Errors say what is wrong with the directory and what
  // to do.
  io::Task<Result<>> start();
  // To be called when the agent begins to end: what waits for space in the log fails from now on. The client's end and
  // stop() would wait with it.
  void refuse_without_space();
  // Before stop(): this server is a member no more, and its log is dropped. The only server stays one. So does one without
  // which the others would have no quorum, which is an error.
  io::Task<Result<>> leave();
  io::Task<void> stop();

  bool leading() const { return established_; }
  bool enrolled() const { return identity_.enrolled(); }
  // Not a server now, as there are enough: the agent is a client of theirs.
  bool works_for_others() const { return joining_.as_needed && !identity_.enrolled(); }
  // By which others reach this server from now on: they are told.
  void set_address(std::string rpc_address);
  // Replaces the addresses at which a search of the network has found servers of this cluster.
  void look_also_at(std::vector<connections::ServerAddress> found);
  const ServerInfo* leader() const;  // null: nobody known
  const std::vector<ServerInfo>& servers() const;
  // Returns when all that was committed before the call is applied here: one question to the leader serves all who ask
  // meanwhile. An error when nobody says how far that is.
  io::Task<Result<>> catch_up(io::Deadline deadline);
  const ServerIdentity& identity() const { return identity_; }
  const ServerInfo& own() const { return own_; }
  state::Snapshot snapshot();
  Core& core();  // for those who answer for this server
  void reach_nodes_by(endpoint::Caller& nodes);  // Server::reach_nodes_by()
  Federation& federation() { return *federation_; }
  raft::NodeMetrics metrics() const;
  raft::ConfState members() const;
  bool reaches(const ServerInfo& server) const;
  bool is_disk_full() const { return node_ != nullptr && node_->starved(); }
  // Why this server cannot serve now: no leader, a full disk, a log that is behind. Empty: it can.
  std::string trouble() const;
  // On the leader: every server of the state.
  std::vector<MemberHealth> member_health();
  const AutopilotRules& configured_autopilot() const { return joining_.autopilot; }
  // After on_failure: this server has given up its place, and joins as a new one when it is started again. No operator is needed.
  bool rejoins() const { return rejoins_; }

  // For operators, on the leader. The server is a member no more; one that still runs joins as a new one.
  io::Task<endpoint::Outcome<>> remove(ServerInfo server);
  // Returns once the other one leads.
  io::Task<endpoint::Outcome<>> hand_over(ServerInfo to);
  // An upgraded cluster writes what older programs cannot read from now on.
  io::Task<endpoint::Outcome<>> finalize();
  // Makes the saved state whose slices are in the log the cluster's (state/restore.h). None of the leader's duties is at work
  // on either state meanwhile: returns when they have begun anew.
  io::Task<endpoint::Outcome<>> restore(schema::LogRestore command, io::Deadline deadline);
  // Takes slices out of the state that were there when this was called: of attempts that came to nothing, also on a leader
  // before this one.
  io::Task<void> forget_slices();
  io::Task<endpoint::Outcome<>> request(uint32_t log_type, const google::protobuf::Message& command);
  // A server that is in no cluster yet asks these, too; returns when it has joined, or what keeps it from that. One that is in
  // a cluster invites them. With those of other regions it federates.
  struct Joined {
    int64_t count = 0;
    std::string error;
  };
  io::Task<Joined> join_others(std::vector<connections::ServerAddress> others);
  // Pulses when leader() or leading() changed.
  io::Event& changed() { return changed_; }
  // Called on the loop when this server cannot go on: a disk error, a damaged state.
  std::function<void(const Error&)> on_failure;

 private:
  class Machine;
  class Proposals;
  struct Round;
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Duration paced(Duration usual) const { return parts_.conn_pool.paced(usual); }

  // replica.cc
  io::Task<Result<>> find_identity();
  io::Task<void> ask_how_far(std::shared_ptr<HowFar> asked);
  Done answer_barrier(const schema::EmptyRequest& request, const Call& call, schema::ServerBarrierReply& reply);
  io::Task<Result<>> begin();
  void lead(const raft::Leadership& leadership);
  io::Task<void> follow_leadership();
  io::Task<void> watch_servers();
  io::Task<Result<>> keep(ServerIdentity identity);
  void learn_servers();
  void meet(ServerInfo server);
  io::Task<endpoint::Outcome<>> still_leads(io::Deadline deadline);
  io::Task<void> ask_whether_we_lead();
  void fail(const Error& error);

  // replica_joining.cc
  io::Task<void> look_for_cluster();
  io::Task<std::vector<SeenServer>> look_around(std::vector<connections::ServerAddress> asked);
  void note_contact(const std::string& rpc_address);
  std::vector<connections::ServerAddress> contacts();
  io::Task<void> invite_others();
  std::string why_not_joined(const schema::ServerLookReply& other);
  io::Task<std::vector<connections::ServerAddress>> places();
  io::Task<Result<>> take(const FoundingStep& step, const std::vector<SeenServer>& seen);
  void note_reached(const std::string& address, const Result<>& reached);
  io::Task<Result<>> keep_promise();
  io::Task<std::vector<SeenServer>> look_with_promise();
  io::Task<Result<>> found(std::vector<ServerInfo> founders);
  io::Task<Result<>> ask_founders(const std::vector<ServerInfo>& founders, const std::string& cluster_id, bool commit);
  io::Task<Result<>> join(const SeenServer& through);
  io::Task<Result<>> take_seat(const schema::ServerJoinReply& reply);
  io::Task<bool> still_not_needed();
  io::Task<Result<>> enrol(ServerIdentity identity);
  Done answer_look(const schema::ServerLookRequest& request, const Call& call, schema::ServerLookReply& reply);
  Done answer_found(const schema::ServerFoundRequest& request, const Call& call, schema::ServerFoundReply& reply);

  // replica_health.cc
  io::Task<void> watch_trouble();
  Done answer_history(const schema::NodeHistoryRequest& request, const Call& call, schema::NodeHistoryReply& reply);

  // replica_yielding.cc
  std::vector<std::string> replaced_clusters();
  io::Task<bool> yields();
  io::Task<Result<std::string>> put_state_aside(std::string name);
  bool may_give_up_cluster();
  io::Task<bool> gives_up_alone();
  io::Task<void> leave_diverged(Error why);
  io::Task<void> rejoin(std::string why);

  // replica_members.cc
  io::Task<endpoint::Outcome<>> tend_members(DutyPass& pass);
  io::Task<endpoint::Outcome<>> write_founders();
  const ServerInfo* server_too_old_for(uint32_t version) const;
  io::Task<endpoint::Outcome<>> raise_version(uint32_t version);
  io::Task<endpoint::Outcome<>> bring_up_to_date();
  io::Task<bool> follow_rows();
  io::Task<void> steer();
  io::Task<void> change_member(raft::ConfChange::Single change, std::string what);
  void leave_to_another(const std::vector<ServerInfo>& rows);
  io::Task<void> announce();
  io::Task<void> watch_membership();
  io::Task<bool> was_removed();
  Done strike_out(ServerInfo server);
  bool all_vote(const std::vector<ServerInfo>& rows) const;
  io::Task<void> dismiss_one_too_many();
  io::Task<Result<>> start_anew();
  io::Task<Result<>> drop_log();
  Done answer_join(const schema::ServerJoinRequest& request, const Call& call, schema::ServerJoinReply& reply);

  Parts parts_;
  Joining joining_;
  ServerInfo own_;
  ServerIdentity identity_;
  Promise promise_;
  uint64_t promises_given_ = 0;
  bool founding_ = false;  // it leads a founding whose outcome is open
  std::set<std::string> unanswered_;  // addresses to join that were logged as unreachable
  std::unique_ptr<Server> server_;
  std::unique_ptr<Machine> machine_;
  std::unique_ptr<RaftLanes> lanes_;
  std::unique_ptr<raft::Node> node_;
  std::unique_ptr<Proposals> proposals_;
  std::unique_ptr<KeyKeeper> keys_;
  std::unique_ptr<Federation> federation_;
  std::unique_ptr<SharedKeys> shared_keys_;
  std::unique_ptr<FailureDetector> failure_detector_;
  io::Scope scope_;
  io::Event changed_;
  io::Event enrolled_;
  io::Permits writing_;  // the files "identity" and "promise"
  bool yielding_ = false;  // it is giving up its place in this cluster
  bool rejoins_ = false;
  bool was_member_ = false;  // of a cluster that it looks for again: it helps to found no other
  bool leaving_ = false;  // of its own will
  bool left_ = false;  // its cluster: who it was there is written no more
  std::shared_ptr<HowFar> next_question_;  // that has not been sent: whoever asks now is served by it
  bool asking_ = false;
  std::shared_ptr<Round> next_round_;  // in which the others are asked whether we lead; likewise
  bool confirming_ = false;
  std::unique_ptr<std::stop_source> office_;  // while we lead
  MonoTime hurry_until_;  // Until then the leader looks often, because a change of servers is under way.
  io::Scope duties_;
  struct Met {
    ServerInfo server;
    std::string instead_of;  // the address that the state has; "": it has no such server yet, or no more
  };
  std::map<std::string, Met> met_;  // servers of which we know more than our state does
  // Once nobody led for a while: the others may all stand where only `joining_` finds them.
  std::vector<connections::ServerAddress> elsewhere_;
  std::vector<connections::ServerAddress> found_;  // by look_also_at()
  bool named_ = false;  // among those that we are to join: one that may found
  std::string refused_;  // why one of the servers that were asked last does not talk to this one
  bool enough_ = false;  // the cluster did not need us when we asked last
  std::map<std::string, MonoTime> contacts_;  // RPC addresses of servers outside our cluster, and when each last spoke
  struct Streak {
    std::optional<MonoTime> unreachable, stable;  // since when
  };
  std::map<std::string, Streak> streaks_;  // by server id, since we lead
  std::optional<MonoTime> waiting_;  // when a machine last asked for a server's place
  bool wanted_ = false;  // raft says that we lead
  bool established_ = false;  // leader duties run
  bool at_work_ = false;  // the same, until the last of them has ended
  bool resting_ = false;  // they must not: the state is about to be replaced
  uint64_t duties_on_ = 0;  // restored_index() of the state that they began on
};

}  // namespace steppe::server
