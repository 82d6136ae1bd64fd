#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/os/profiles/plan.h"
#include "agent/server/core/core.h"

namespace steppe::profiles {

// Returns the last index at which something changed that a Survey reads.
uint64_t survey_index(const state::Snapshot& snapshot);

// Serves the Profile.* methods. Loop thread only.
class ProfileEndpoint {
 public:
  // Whoever changes a profile's row holds `changing`, so two changes cannot both pass the check for conflicts.
  ProfileEndpoint(server::Core& core, io::Permits& changing) : core_(core), changing_(changing) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done change(const schema::ProfileChangeRequest& request, const Call& call, schema::ProfilePlanReply& reply);
  Done list(const schema::ProfileRequest& request, const Call& call, schema::ProfileListReply& reply);
  Done status(const schema::ProfileRequest& request, const Call& call, schema::ProfileStatusReply& reply);
  Done text(const schema::ProfileRequest& request, const Call& call, schema::ProfileTextReply& reply);
  Done fetch(const schema::ProfileFetchRequest& request, const Call& call, schema::ProfileFetchReply& reply);

  Done await_change(const schema::ProfileRequest& request, const Call& call, schema::QueryMeta& meta);
  Result<std::string> open_text(const std::string& id);
  Library library() { return Library(std::bind_front(&ProfileEndpoint::open_text, this)); }
  Result<Library> library_for_other_thread();

  server::Core& core_;
  io::Permits& changing_;
};

}  // namespace steppe::profiles
