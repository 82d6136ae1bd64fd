#pragma once

#include <stop_token>
#include <string>

#include "agent/cluster/connections/api_routes.h"
#include "agent/cluster/enrollment/enrollment.h"
#include "agent/tls/tls_stream.h"
#include "init/io/loop.h"
#include "init/io/stream.h"
#include "init/machine/join_token.h"

namespace steppe::enrollment {

// Accepts only the servers of the grant's authority.
tls::ClientTls server_trust(const schema::EnrollGrant& grant, WallTime now);

// The servers' HTTPS API, for an agent that has no certificate which their RPC port would accept. A secret is sent only to
// a peer whose certificate has the name of the server role. Errors: kDenied is final, all others may pass.
class ServerApi {
 public:
  ServerApi(io::Loop& loop, io::Network& network, Rng& rng, std::stop_token stop = {})
      : loop_(loop), network_(network), rng_(rng), stop_(std::move(stop)) {}

  // A member that joins by its own secret stays the same member. If that one was removed, it joins as a new one.
  io::Task<Result<schema::Enrollment>> join(machine::JoinToken token, Applicant who);
  // Whether join() would work. Changes nothing, and gives the cluster's region.
  io::Task<Result<std::string>> check(machine::JoinToken token);
  // Returns the authority of the token's cluster, and its servers with those of the token. It sends no secret.
  io::Task<Result<schema::ClusterAuthorityReply>> look(machine::JoinToken token);

  // A server that has missed a rotation also gets an answer while there is no leader.
  io::Task<Result<schema::EnrollGrant>> renew(Application application);
  io::Task<Result<schema::ClusterAuthorityReply>> authority(schema::Enrollment enrollment);

  struct Exchange {
    std::string path;
    std::string body;  // empty: GET
    google::protobuf::Message* reply = nullptr;
  };

  io::Task<Result<>> ask(std::string address, tls::ClientTls trust, Exchange exchange);
  // Tries the known servers in turn, until one answers or refuses.
  io::Task<Result<>> ask_any(const schema::Enrollment& enrollment, Exchange exchange);

 private:
  using Routes = std::vector<connections::ApiRoute>;

  // These two take the route that they have used out of `routes`.
  io::Task<Result<>> ask_by(Routes& routes, std::string address, tls::ClientTls trust, Exchange exchange);
  io::Task<Result<tls::ClientTls>> trust_by_route(Routes& routes, std::string address, std::string pin);

  io::Task<Result<tls::ClientTls>> trust_by_pin(std::string address, std::string pin);
  io::Task<Result<>> ask_by_token(const machine::JoinToken& token, Exchange exchange);
  io::Task<Result<schema::EnrollGrant>> present(const machine::JoinToken& token, schema::EnrollRequest request);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  std::stop_token stop_;
};

}  // namespace steppe::enrollment
