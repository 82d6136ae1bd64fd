#pragma once

#include <memory>
#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/membership/replica.h"

namespace steppe::schema {
class LogRestore;
class SnapshotFileHead;
}  // namespace steppe::schema

namespace steppe::server {

// Operator.SnapshotSave and Operator.SnapshotRestore: the state as a file (snapshot_file.h), out of the cluster and into it.
class SnapshotEndpoint {
 public:
  SnapshotEndpoint(Replica& replica, io::Loop& loop) : replica_(replica), core_(replica.core()), loop_(loop) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  schema::SnapshotFileHead head_of(const state::Snapshot& snapshot) const;

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  struct Upload;

  Done save(const schema::SnapshotSaveRequest& request, const Call& call, endpoint::Stream& stream);
  Done restore(const schema::SnapshotRestoreRequest& request, const Call& call, endpoint::Stream& stream);
  Done take_file(Upload& upload, const Call& call, endpoint::Stream& stream);
  Done store_slice(const Upload& upload, uint32_t number, std::string packed);

  Replica& replica_;
  Core& core_;
  io::Loop& loop_;
  bool restoring_ = false;
};

}  // namespace steppe::server
