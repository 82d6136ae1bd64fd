#include "agent/client/link/endpoint_link.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kLongestQuery = std::chrono::minutes(5);
// Of alloc states in a request: well below what a request, and the log entry that comes of it, may hold.
constexpr size_t kUpdateBytes = size_t{1} << 20;
constexpr Duration kKeysSoon = std::chrono::milliseconds(200);

}  // namespace

EndpointLink::EndpointLink(endpoint::Caller& caller, io::Loop& home, std::string region)
    : caller_(caller), home_(home), region_(std::move(region)) {}

endpoint::CallContext EndpointLink::context(io::Deadline deadline, const std::string& secret) const {
  return {.home = &home_, .token = Secret(secret), .peer = {.role = endpoint::CertificateRole::kClient}, .deadline = std::move(deadline)};
}

ServerLink::Registered EndpointLink::heard(const schema::NodeUpdateReply& reply) {
  std::vector<std::string> servers;
  for (const schema::NodeServerInfo& server : reply.servers()) servers.push_back(server.rpc_advertise_addr());
  if (!servers.empty() && servers != servers_) {
    servers_ = std::move(servers);
    if (on_servers) on_servers(servers_);
  }
  return {Duration(reply.heartbeat_ttl())};
}

io::Task<Result<ServerLink::Registered>> EndpointLink::register_node(std::shared_ptr<const schema::Node> node, io::Deadline deadline) {
  schema::NodeRegisterRequest request;
  request.mutable_write()->set_region(region_);
  *request.mutable_node() = *node;
  untold_ = node->status_description();
  schema::NodeHello said;
  said.set_run(hello.run);
  said.set_hardware(hello.hardware);
  said.set_fresh(hello.fresh);
  said.set_blank(hello.blank);
  said.set_doubted(hello.doubted);
  if (!hello.run.empty()) request.set_identity(said.SerializeAsString());
  if (introduces_itself && introduction.empty() && !introduction_by_key) STEPPE_CO_TRY_VOID(co_await introduce(*node, deadline));
  const bool by_key = introduction.empty() && introduction_by_key;
  request.mutable_write()->set_auth_token(by_key ? introduction_by_key(*node) : introduction.reveal());
  auto reply = co_await caller_.call<endpoint::Method::kNodeRegister>(request, context(std::move(deadline), node->secret_id()));
  if (!reply.ok()) {
    if (introduces_itself) introduction = Secret();  // it may have expired
    co_return Error(reply.error());
  }
  schema::NodeWelcome welcome;
  if (welcome.ParseFromString((*reply)->identity()) && !welcome.node_id().empty())
    co_return Registered{.other_id = welcome.node_id(), .other_secret = welcome.secret_id()};
  co_return heard(**reply);
}

io::Task<Result<>> EndpointLink::introduce(const schema::Node& node, io::Deadline deadline) {
  schema::ClientIntroductionRequest request;
  request.mutable_write()->set_region(region_);
  request.set_node_name(node.name());
  request.set_node_pool(node.node_pool());
  while (true) {
    endpoint::CallContext as_server = context(deadline, {});
    as_server.peer.role = endpoint::CertificateRole::kServer;
    auto reply = co_await caller_.call<endpoint::Method::kServerIntroduceOwnNode>(request, std::move(as_server));
    if (reply.ok()) {
      introduction = Secret((*reply)->jwt());
      co_return Result<>();
    }
    // A new cluster makes its keys in its first moments.
    const bool soon = reply.error().code() == Code::kUnavailable && deadline.at - home_.now() > kKeysSoon;
    if (!soon) co_return Error(reply.error()).wrap("introduce this server's own node");
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(home_, kKeysSoon, deadline.stop));
  }
}

io::Task<Result<ServerLink::Registered>> EndpointLink::update_status(std::string node_id, std::string secret, std::string status,
                                                                     io::Deadline deadline) {
  schema::NodeUpdateStatusRequest request;
  request.mutable_write()->set_region(region_);
  request.set_node_id(node_id);
  request.set_secret_id(secret);
  request.set_status(status);
  schema::NodeHello said;
  said.set_run(hello.run);
  request.set_identity(said.SerializeAsString());
  if (!untold_.empty()) {
    request.mutable_node_event()->set_message(untold_);
    request.mutable_node_event()->set_subsystem("Cluster");
    request.mutable_node_event()->set_timestamp(home_.wall().unix_ns);
  }
  auto reply = co_await caller_.call<endpoint::Method::kNodeUpdateStatus>(request, context(std::move(deadline), secret));
  if (!reply.ok()) co_return Error(reply.error());
  untold_.clear();
  co_return heard(**reply);
}

// False: something has changed, and only the whole list says what.
io::Task<Result<bool>> EndpointLink::await_changes(std::string node_id, std::string secret, io::Deadline deadline) {
  schema::AllocChangesRequest request;
  request.mutable_query()->set_region(region_);
  request.mutable_query()->set_min_query_index(allocs_.listed().index);
  request.mutable_query()->set_max_query_time_ns(kLongestQuery.count());
  request.set_node_id(node_id);
  request.set_secret_id(secret);
  request.set_digest(allocs_.digest());
  auto reply = co_await caller_.call<endpoint::Method::kNodeAllocChanges>(request, context(std::move(deadline), secret));
  if (!reply.ok()) co_return Error(reply.error());
  if (allocs_.apply(*std::move(reply))) co_return true;

  allocs_ = {};
  co_return false;
}

io::Task<Result<ServerLink::AllocIndexes>> EndpointLink::get_client_allocs(std::string node_id, std::string secret,
                                                                           uint64_t min_index, io::Deadline deadline) {
  allocs_.drop_received();
  if (min_index != 0 && min_index == allocs_.listed().index) {
    STEPPE_CO_TRY(const bool followed, co_await await_changes(node_id, secret, deadline));
    if (followed) co_return allocs_.listed();
    min_index = 0;
  }

  schema::NodeSpecificRequest request;
  request.mutable_query()->set_region(region_);
  request.mutable_query()->set_min_query_index(min_index);
  request.mutable_query()->set_max_query_time_ns(kLongestQuery.count());
  request.set_node_id(node_id);
  request.set_secret_id(secret);
  auto reply = co_await caller_.call<endpoint::Method::kNodeGetClientAllocs>(request, context(std::move(deadline), secret));
  if (!reply.ok()) co_return Error(reply.error());
  allocs_.replace(**reply);
  co_return allocs_.listed();
}

io::Task<Result<std::vector<std::unique_ptr<schema::Allocation>>>> EndpointLink::get_allocs(std::string secret,
                                                                                            std::vector<std::string> ids,
                                                                                            io::Deadline deadline) {
  schema::AllocsGetRequest request;
  request.mutable_query()->set_region(region_);
  request.set_secret_id(secret);
  std::vector<std::unique_ptr<schema::Allocation>> out;
  for (std::string& id : ids) {
    if (auto alloc = allocs_.received(id)) out.push_back(std::move(alloc));
    else request.add_alloc_ids(std::move(id));
  }
  if (request.alloc_ids().empty()) co_return out;

  auto reply = co_await caller_.call<endpoint::Method::kAllocGetAllocs>(request, context(std::move(deadline), secret));
  if (!reply.ok()) co_return Error(reply.error());
  for (schema::Allocation& alloc : *(*reply)->mutable_allocs()) {
    out.push_back(std::make_unique<schema::Allocation>(std::move(alloc)));
  }
  co_return out;
}

io::Task<Result<std::string>> EndpointLink::next_job(std::string node_id, std::string secret, std::string alloc_id, io::Deadline deadline) {
  schema::NextJobRequest request;
  request.mutable_query()->set_region(region_);
  request.set_node_id(node_id);
  request.set_secret_id(secret);
  request.set_asker(alloc_id);
  auto reply = co_await caller_.call<endpoint::Method::kAllocNextJob>(request, context(deadline, secret));
  if (!reply.ok()) co_return Error(reply.error());
  co_return (*reply)->job();
}

io::Task<Result<>> EndpointLink::update_allocs(std::string node_id, std::string secret,
                                               std::vector<std::unique_ptr<schema::Allocation>> allocs, io::Deadline deadline) {
  for (size_t at = 0; at < allocs.size();) {
    schema::AllocUpdateRequest request;
    request.mutable_write()->set_region(region_);
    request.set_node_id(node_id);
    request.set_secret_id(secret);
    for (size_t bytes = 0; at < allocs.size() && bytes < kUpdateBytes; ++at) {
      bytes += allocs[at]->ByteSizeLong();
      *request.add_alloc() = std::move(*allocs[at]);
    }
    auto reply = co_await caller_.call<endpoint::Method::kNodeUpdateAlloc>(request, context(deadline, secret));
    if (!reply.ok()) co_return Error(reply.error());
  }
  co_return Result<>();
}

io::Task<Result<ServerLink::History>> EndpointLink::history(std::string node_id, std::string secret,
                                                            std::vector<std::string> alloc_ids, io::Deadline deadline) {
  schema::NodeHistoryRequest request;
  request.mutable_query()->set_region(region_);
  request.set_node_id(node_id);
  request.set_secret_id(secret);
  for (std::string& id : alloc_ids) request.add_alloc_ids(std::move(id));
  auto reply = co_await caller_.call<endpoint::Method::kNodeHistory>(request, context(std::move(deadline), secret));
  if (!reply.ok()) co_return Error(reply.error());
  const schema::NodeHistoryReply& theirs = **reply;
  co_return History{.cluster_id = theirs.cluster_id(),
                    .replaces = {theirs.replaces().begin(), theirs.replaces().end()},
                    .restored_index = theirs.restored_index(),
                    .index = theirs.meta().index(),
                    .known = {theirs.known().begin(), theirs.known().end()}};
}

// Without this node's secret: another node reads the call.
io::Task<Result<>> EndpointLink::disk_piece(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply, io::Deadline deadline) {
  auto piece = co_await caller_.call<endpoint::Method::kAllocationsDiskPiece>(request, context(std::move(deadline), {}));
  if (!piece.ok()) co_return Error(piece.error());
  reply = std::move(**piece);
  co_return Result<>();
}

}  // namespace steppe::client
