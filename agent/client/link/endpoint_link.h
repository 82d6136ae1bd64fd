#pragma once

#include <functional>

#include "agent/client/link/alloc_list.h"
#include "agent/client/link/home_link.h"
#include "agent/client/link/server_link.h"
#include "agent/client/link/workload_link.h"
#include "agent/endpoint/caller.h"

namespace steppe::client {

// ServerLink through the method table: in process, or over RPC when the caller does that. `caller` and `home`, the
// client's loop, outlive it.
class EndpointLink final : public ServerLink, public WorkloadLink, public HomeLink {
 public:
  EndpointLink(endpoint::Caller& caller, io::Loop& home, std::string region);
  // Called on the client's loop with the servers that an answer names, when they are others than before.
  std::function<void(std::vector<std::string>)> on_servers;
  // A token that lets the node in where the servers ask new ones for it. The agent of a server makes its own.
  Secret introduction;
  bool introduces_itself = false;
  // The same for an agent that has the key which the servers share.
  std::function<std::string(const schema::Node&)> introduction_by_key;

  io::Task<Result<Registered>> register_node(std::shared_ptr<const schema::Node> node, io::Deadline deadline) override;
  io::Task<Result<Registered>> update_status(std::string node_id, std::string secret, std::string status,
                                             io::Deadline deadline) override;
  io::Task<Result<AllocIndexes>> get_client_allocs(std::string node_id, std::string secret, uint64_t min_index,
                                                   io::Deadline deadline) override;
  io::Task<Result<std::vector<std::unique_ptr<schema::Allocation>>>> get_allocs(std::string secret,
                                                                                std::vector<std::string> ids,
                                                                                io::Deadline deadline) override;
  io::Task<Result<>> update_allocs(std::string node_id, std::string secret,
                                   std::vector<std::unique_ptr<schema::Allocation>> allocs, io::Deadline deadline) override;
  io::Task<Result<History>> history(std::string node_id, std::string secret, std::vector<std::string> alloc_ids,
                                    io::Deadline deadline) override;
  io::Task<Result<std::string>> next_job(std::string node_id, std::string secret, std::string alloc_id, io::Deadline deadline) override;
  io::Task<Result<>> disk_piece(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply, io::Deadline deadline) override;

  HomeLink* homes() override { return this; }
  Done ask(const schema::HomeReportRequest& request, schema::HomeReportReply& reply, io::Deadline deadline) override;
  Done ask(const schema::HomeWatchRequest& request, schema::HomeWatchReply& reply, io::Deadline deadline) override;
  Done ask(const schema::PredecessorRequest& request, schema::PredecessorReply& reply, io::Deadline deadline) override;
  Done ask(const schema::StartOrderRequest& request, schema::StartOrderReply& reply, io::Deadline deadline) override;

  WorkloadLink* workloads() override { return this; }
  io::Task<Result<std::vector<Secret>>> sign_identities(Signing what, io::Deadline deadline) override;
  io::Task<Result<KnownVariables>> watch_variables(Secret token, std::vector<VariableRead> keys, uint64_t min_index,
                                                   io::Deadline deadline) override;
  // kDenied unless `token` is a workload identity that still counts.
  io::Task<Result<>> check_identity(Secret node_secret, Secret token, io::Deadline deadline);

 private:
  io::Task<Result<>> introduce(const schema::Node& node, io::Deadline deadline);
  io::Task<Result<bool>> await_changes(std::string node_id, std::string secret, io::Deadline deadline);
  Registered heard(const schema::NodeUpdateReply& reply);
  endpoint::CallContext context(io::Deadline deadline, const std::string& secret) const;

  endpoint::Caller& caller_;
  io::Loop& home_;
  std::string region_;
  std::vector<std::string> servers_;
  AllocList allocs_;
  std::string untold_;  // the status description of the last registration, until a heartbeat has made it a node event
};

}  // namespace steppe::client
