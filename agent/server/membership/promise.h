#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/server/membership/founding.h"
#include "init/io/disk.h"

// A founding is a two-phase commit, led by the first of its founders. Each of the others stores a promise before it agrees.
// The leader decides by storing its own membership, and tells the others afterwards. Two foundings that share a founder
// therefore never both succeed, whatever is lost or restarted.
//
// A promise does not expire: the leader may have decided, and be unreachable for any time.
//
//   seen by the server that promised                                  the promise
//   the leader, in a cluster with this server                         is fulfilled: this server takes its place
//   the leader, in no cluster and leading no founding                 is void: a leader never resumes a founding
//   the leader, in another cluster that lacks this server             is void
//   a wiped server at the leader's address, and every other founder   is void: nobody is left who could have the decision
//   without a cluster or wiped
//   anything else                                                     holds
namespace steppe::server {

struct Promise {
  std::string cluster_id;
  std::vector<ServerInfo> founders;  // the leader first; empty: nothing is promised

  bool held() const { return !founders.empty(); }
  // Requires held().
  const ServerInfo& leader() const { return founders.front(); }
  // A leader has given its earlier founding up when it asks for another.
  bool allows(const ServerInfo& asker) const { return !held() || leader().id == asker.id; }
  // Requires held(), and that all of `seen` were asked after the promise was last given.
  bool is_void(const std::string& own_id, const std::vector<SeenServer>& seen) const;
};

// The file "promise" in a server's directory. One that does not name `own_id` is from before the server got a new id.
io::Task<Result<Promise>> read_promise(io::Directory& directory, std::string own_id);
// Durable on return. A promise that is not held removes the file. One call at a time.
io::Task<Result<>> write_promise(io::Directory& directory, Promise promise);

}  // namespace steppe::server
