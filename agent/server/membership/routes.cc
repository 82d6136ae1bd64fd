#include "agent/server/membership/routes.h"

#include <set>

#include "agent/server/access/acl_endpoint.h"
#include "agent/server/membership/federation.h"

namespace steppe::server {
namespace {

// Stands in for the leader that a full disk prevents, so that a caller hears the cause.
class NoLeader final : public endpoint::Caller {
 public:
  explicit NoLeader(std::string why) : failure_(500, Code::kUnavailable, std::move(why)) {}

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method, const endpoint::Message&,
                                                                       endpoint::CallContext) override {
    co_return failure_;
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method, const endpoint::Message&,
                                                                      endpoint::CallContext) override {
    co_return failure_;
  }

 private:
  const endpoint::Failure failure_;
};

}  // namespace

std::shared_ptr<endpoint::Caller> Routes::leader() {
  if (!serves()) {
    const std::vector<connections::ConnectionPtr> servers = conn_pool_->servers();
    return servers.empty() ? nullptr : servers.front()->caller;
  }
  const ServerInfo* leader = replica_->leader();
  if (leader == nullptr || leader->id == replica_->identity().id)
    return replica_->is_disk_full() ? std::make_shared<NoLeader>(replica_->trouble()) : nullptr;
  const connections::ConnectionPtr there = conn_pool_->server(leader->id);
  return there == nullptr ? nullptr : there->caller;
}

io::Task<Result<>> Routes::changed(io::Deadline deadline) {
  io::Event& news = serves() ? replica_->changed() : conn_pool_->changed();
  return news.wait(std::move(deadline));
}

std::optional<std::string> Routes::node_of_alloc(std::string_view alloc_id) {
  const auto id = AllocId::parse(alloc_id);
  if (!serves() || !id.ok()) return std::nullopt;
  const auto alloc = replica_->snapshot().alloc(*id);
  if (!alloc) return std::nullopt;
  return alloc->node_id().text();
}

std::string Routes::space_of_alloc(std::string_view alloc_id) {
  const auto id = AllocId::parse(alloc_id);
  if (!serves() || !id.ok()) return {};
  const state::Snapshot snapshot = replica_->snapshot();
  const auto alloc = snapshot.alloc(*id);
  return alloc ? std::string(alloc->ns()) : std::string();
}

std::string Routes::authority_for(endpoint::Method method, const endpoint::Message& request) {
  return serves() ? acl_authority_for(replica_->core(), method, request) : std::string();
}

std::shared_ptr<endpoint::Caller> Routes::node(std::string_view node_id) {
  const connections::ConnectionPtr there = conn_pool_->node(node_id);
  return there == nullptr ? nullptr : there->caller;
}

std::vector<std::shared_ptr<endpoint::Caller>> Routes::other_servers() {
  std::vector<std::shared_ptr<endpoint::Caller>> out;
  std::set<std::string_view> seen;  // one may be reached at several addresses
  for (const connections::ConnectionPtr& server : conn_pool_->servers()) {
    if (seen.insert(server->peer.card.server_id).second) out.push_back(server->caller);
  }
  return out;
}

Routes::Region Routes::region(std::string_view name) const {
  if (name == conn_pool_->card().region) return Region::kOwn;
  return serves() && replica_->federation().knows(name) ? Region::kKnown : Region::kUnknown;
}

io::Task<endpoint::Outcome<std::shared_ptr<endpoint::Caller>>> Routes::way_to_region(std::string name,
                                                                                     io::Deadline deadline) {
  return replica_->federation().way_to(std::move(name), std::move(deadline));
}

}  // namespace steppe::server
