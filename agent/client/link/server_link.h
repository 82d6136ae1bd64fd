#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::schema {
class Allocation;
class DiskPieceReply;
class DiskPieceRequest;
class Node;
}

namespace steppe::client {

class HomeLink;
class WorkloadLink;

// What the client asks of the servers. Loop thread of the client only. Every call is bounded by its deadline; an error
// says that it may not have happened.
class ServerLink {
 public:
  virtual ~ServerLink() = default;

  // What registrations and heartbeats say of this agent: NodeHello of nodes.proto. Nothing without a run.
  struct Hello {
    std::string run, hardware;
    bool fresh = false, blank = false, doubted = false;
  };
  Hello hello;

  // Null: tasks get neither identities nor variables.
  virtual WorkloadLink* workloads() { return nullptr; }
  // Null: the servers are not told where data is.
  virtual HomeLink* homes() { return nullptr; }

  struct Registered {
    Duration heartbeat_ttl{};
    std::string other_id = {}, other_secret = {};  // not empty: nothing was registered, the machine is to be this node
  };
  // kExists: another machine is this node.
  virtual io::Task<Result<Registered>> register_node(std::shared_ptr<const schema::Node> node, io::Deadline deadline) = 0;
  // `status`: "init" or "ready". kNotFound: the servers do not know this node (any more): register again.
  // kExists: another agent has registered as this node since.
  virtual io::Task<Result<Registered>> update_status(std::string node_id, std::string secret, std::string status,
                                                     io::Deadline deadline) = 0;

  // Ids of this node's allocs and when each last changed for the client. `min_index` is that of the last answer, and
  // waits for a change; 0 does not wait.
  struct AllocIndexes {
    uint64_t index = 0;
    std::map<std::string, uint64_t> allocs;
    std::map<std::string, std::string> disk_tokens = {};  // of those that are to fetch a disk from another node
    bool same_history = false;  // the list has grown out of the last one, so history() would say nothing new
  };
  virtual io::Task<Result<AllocIndexes>> get_client_allocs(std::string node_id, std::string secret, uint64_t min_index,
                                                           io::Deadline deadline) = 0;
  virtual io::Task<Result<std::vector<std::unique_ptr<schema::Allocation>>>> get_allocs(std::string secret,
                                                                                        std::vector<std::string> ids,
                                                                                        io::Deadline deadline) = 0;
  virtual io::Task<Result<>> update_allocs(std::string node_id, std::string secret,
                                           std::vector<std::unique_ptr<schema::Allocation>> allocs,
                                           io::Deadline deadline) = 0;
  // Which history the servers have, and which of these allocs it holds: NodeHistoryReply of nodes.proto.
  struct History {
    std::string cluster_id;
    std::vector<std::string> replaces = {};
    uint64_t restored_index = 0, index = 0;
    std::set<std::string> known = {};
  };
  virtual io::Task<Result<History>> history(std::string node_id, std::string secret, std::vector<std::string> alloc_ids,
                                            io::Deadline deadline) = 0;
  // The encoded version of the job that an alloc was asked to prepare. Empty: that update is off.
  virtual io::Task<Result<std::string>> next_job(std::string node_id, std::string secret, std::string alloc_id,
                                                 io::Deadline deadline) = 0;
  // Of an alloc on another node. Request and reply outlive the call.
  virtual io::Task<Result<>> disk_piece(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply,
                                        io::Deadline deadline) = 0;
};

}  // namespace steppe::client
