#pragma once

#include <map>
#include <string>

#include "agent/endpoint/identity.h"
#include "agent/schema/overview.pb.h"
#include "agent/server/core/core.h"

namespace steppe::overview {

// Records who has made each version of a job, in a cluster with ACLs (decision 0494). No request waits for that: the
// records of many jobs follow in one log entry, and a leader that dies first loses them. Loop thread only.
class Submitters {
 public:
  // `core` outlives it.
  explicit Submitters(server::Core& core);
  Submitters(const Submitters&) = delete;
  ~Submitters();

  io::Task<void> run(std::stop_token stop);
  // The records of the job's kept versions, also those that are not stored yet.
  schema::JobSubmitters of(const state::Snapshot& snapshot, const state::JobView& job) const;

 private:
  void note(const server::VersionOrigin& origin);
  io::Task<endpoint::Outcome<>> store(server::DutyPass& pass);

  server::Core& core_;
  std::multimap<std::string, schema::JobSubmitter> unstored_;  // by job_key()
};

// Returns OverviewVersion.origin. Pure.
std::string origin_of(const schema::Job& version, const schema::JobSubmitters& known, const endpoint::Identity& reader);

}  // namespace steppe::overview
