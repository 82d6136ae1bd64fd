#pragma once

#include <functional>
#include <string>

#include "agent/cluster/enrollment/enrollment.h"
#include "agent/endpoint/caller.h"
#include "init/base/log.h"
#include "init/io/stream.h"
#include "init/io/wait.h"

namespace steppe::enrollment {

// Keeps an agent's issued certificate current. Loop thread only.
//
//   when                                     it
//   the certificate is due (Urgency)         asks the servers: over RPC, or over HTTPS if RPC refuses the old certificate
//   it is overdue, on a server               signs one itself first
//   the authority has a new generation       asks the servers
//                                            (a restore raises it, so that they learn of each member again)
//   its member's record has changed          asks the servers
//   a server refuses its connections         asks the servers, less and less often
//   the servers have changed                 saves their addresses, for the next start
//
// A certificate that cannot be saved is used all the same.
class Renewer {
 public:
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    log::Logger logger;
    endpoint::Caller& cluster;
    std::string data_dir;
    std::function<Applicant()> applicant;  // called on the pool
    std::function<Result<>(const schema::Enrollment&)> use;
    std::function<void(const schema::Enrollment&)> saved;
    io::Event& turned_away;  // of the connection pool
    Duration edge_pings{};  // is zero unless the agent is an edge node
  };

  Renewer(Parts parts, schema::Enrollment enrollment);

  io::Task<void> run(std::stop_token stop);
  const schema::Enrollment& enrollment() const { return enrollment_; }
  void forget_bootstrap_token();
  // Puts servers that a search has found before the known ones.
  void add_servers(schema::ClusterServers found);

 private:
  io::Task<void> follow_authority(std::stop_token stop);
  io::Task<void> follow_refusals(std::stop_token stop);
  void heard(const schema::ClusterAuthorityReply& reply);
  io::Task<Result<>> renew_if_due(std::stop_token stop);
  io::Task<Result<schema::EnrollGrant>> ask_servers(const Application& application, std::stop_token stop);
  Result<> take(schema::Enrollment fresh);
  io::Task<Result<>> save();

  Parts parts_;
  schema::Enrollment enrollment_;
  io::Event news_;
  bool must_ask_ = false;
  bool refused_ = false;  // a connection was, since the last request
  bool denied_ = false;  // the last request was: this agent is no member
  bool unsaved_ = false;
};

}  // namespace steppe::enrollment
