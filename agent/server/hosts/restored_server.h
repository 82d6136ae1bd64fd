#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/cluster/enrollment/enrollment.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/servers.h"
#include "agent/server/keyring/keyring.h"

namespace steppe::server {

// Turns a snapshot into the directory of a new cluster's only server, while no agent runs. Members therefore never meet
// a cluster that has their authority and lacks their state.
//
//                  authority          the old cluster           rows that act on the outside
//   kReplacement   the snapshot's     is named as replaced      are kept
//   kDrill         a new one          is not named              are erased, as are members and join tokens
//
// Call unlock(), take_over() and write() in this order. Only write() changes anything. Not thread-safe.
class RestoredServer {
 public:
  enum class Purpose : uint8_t { kReplacement, kDrill };

  RestoredServer(Rng& rng, std::unique_ptr<state::Writer> saved, std::string region);

  // Fails unless `keys` include the snapshot's recovery key.
  Result<> unlock(const std::vector<Secret>& keys);
  // Returns what a member would need to reach the old servers. It has no authority if the cluster had none.
  schema::Enrollment old_cluster();
  // Lets take_over() replace a client of the server's name too. That client may be alive, so it needs the owner's word.
  void allow_replacing_client() { may_replace_client_ = true; }
  // Returns the new server's enrollment. A lost server of the same name is replaced.
  Result<schema::Enrollment> take_over(const enrollment::Applicant& who, Purpose purpose, WallTime now);
  // These two may be called after take_over(). The first marks each instance's home as volumes::kUnconfirmed.
  Result<> hold_jobs_with_data();
  Result<> add_admin_token(std::string name, const Secret& secret, WallTime now);
  io::Task<Result<>> write(io::Loop& loop, io::Directory& directory, io::Directory& raft_directory);

  state::Snapshot snapshot() { return store_.snapshot(); }

 private:
  Result<enrollment::Authority> authority_for(Purpose purpose, WallTime now);
  Result<> free_name(const std::string& name, WallTime now, ItemBatch& batch);
  void found_cluster(const std::string& name, Purpose purpose, ItemBatch& batch);
  void erase_all(std::string_view kind, ItemBatch& batch);
  Result<> apply(uint32_t log_type, const google::protobuf::Message& command);

  Rng& rng_;
  std::string region_;
  state::Store store_;
  Keyring keyring_{store_, rng_};
  ServerIdentity identity_;
  bool may_replace_client_ = false;
};

}  // namespace steppe::server
