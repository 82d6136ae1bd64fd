#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/enrollment/authority.h"
#include "init/base/rng.h"

// What an agent keeps of its membership: one file, so that key, certificate and roots always change together.
namespace steppe::enrollment {

inline constexpr std::string_view kFileName = "enrollment.json";
inline constexpr std::string_view kCreated = "created", kJoined = "joined", kAdopted = "adopted";

// (blocks) kNotFound: the agent has none.
Result<schema::Enrollment> read_enrollment(const std::string& data_dir);
// (blocks) Atomic and durable. Makes the directory.
Result<> write_enrollment(const std::string& data_dir, const schema::Enrollment& enrollment);
Result<schema::Enrollment> parse_enrollment(std::string_view text);

struct Applicant {
  std::string name;
  std::vector<std::string> required;  // a certificate that lacks one of these names is replaced
  std::vector<std::string> optional;  // addresses that come and go
  std::string node_pool;  // empty: its first registration says it
  std::string hardware;  // a digest of the machine's serial number
  bool unattended = false;  // the join token is in its configuration, so it joins again whenever its state is lost
  std::string member_secret;  // by which it joins; empty: a new one
  std::vector<std::string> cards = {};  // the MAC addresses that identify the machine
};
// (blocks) With this host's addresses beside the `configured` names. What cannot be in a certificate is left out.
Applicant this_host(std::string name, std::vector<std::string> configured);

std::string new_member_secret(Rng& rng);

// A request for a certificate over a new key, and the enrollment that lacks only the answer.
struct Application {
  schema::EnrollRequest request;
  schema::Enrollment enrollment;
};
Result<Application> first_application(const Applicant& who, std::string_view role, std::string_view origin, Rng& rng);
Result<Application> renewal(const Applicant& who, schema::Enrollment current);
// Refuses a grant that is unusable, or that would take the agent back to an older or another authority.
Result<schema::Enrollment> accept_grant(Application application, schema::EnrollGrant grant);

struct NewCluster {
  std::string region;
  Secret bootstrap_token;
  Duration certificate_ttl = kDefaultTtl;
};
// Of the first server.
Result<schema::Enrollment> create_cluster(const Applicant& who, const NewCluster& cluster, Rng& rng, WallTime now);
// Does the same with an authority that exists.
Result<schema::Enrollment> first_server(const Applicant& who, const NewCluster& cluster, const Authority& authority,
                                        Rng& rng, WallTime now);
// A server signs its own certificate: servers that were all off past their expiry could otherwise elect no leader.
Result<schema::Enrollment> renew_alone(const Applicant& who, const schema::Enrollment& current, WallTime now);

enum class Urgency : uint8_t {
  kNone,
  kDue,  // half of its life is over
  kOverdue,  // three quarters are, or it lacks a name, or the clock was set back before its start
};
Urgency urgency_of(const schema::EnrollGrant& grant, const Applicant& who, WallTime now);

// Those last heard of, then those by which the agent joined.
schema::ClusterServers known_servers(const schema::Enrollment& enrollment);

}  // namespace steppe::enrollment
