// A server that gives up its place as its agent ends: leave_on_terminate, leave_on_interrupt.
#include <algorithm>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/membership/replica.h"

namespace steppe::server {

namespace {

constexpr Duration kLeavingLasts = std::chrono::seconds(15);

}  // namespace

io::Task<Result<>> Replica::leave() {
  if (node_ == nullptr || left_ || servers().size() <= 1) co_return Result<>();
  const io::Deadline deadline = io::Deadline::in(parts_.loop, paced(kLeavingLasts), scope_.token());
  const std::vector<raft::PeerId> voters = members().voters;
  std::vector<ServerInfo> staying = servers();
  std::erase_if(staying, [&](const ServerInfo& server) {
    return server.id == own_.id || !std::ranges::contains(voters, server.raft_id);
  });
  const size_t quorum = staying.size() / 2 + 1;
  std::erase_if(staying, [&](const ServerInfo& server) { return !reaches(server); });
  // Without its log it could not help them when it is back.
  if (staying.size() < quorum) co_return Error(Code::kUnavailable, "the other servers would have no quorum");
  if (established_) STEPPE_CO_TRY_VOID(co_await hand_over(staying.front()));
  schema::RaftPeerRequest request;
  request.set_id(own_.id);
  leaving_ = true;
  while (true) {
    const connections::ConnectionPtr there = leader() == nullptr ? nullptr : parts_.conn_pool.server(leader()->id);
    if (there != nullptr) {
      const auto reply = co_await there->caller->call<endpoint::Method::kServerLeave>(
          request, {.home = &parts_.loop, .deadline = deadline});
      if (reply.ok()) break;
      if (reply.error().code() != Code::kNotHere) co_return Error(reply.error());
    }
    if (parts_.loop.now() >= deadline.at) co_return Error(endpoint::no_cluster_leader());
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(parts_.loop, std::chrono::milliseconds(100), deadline.stop));
  }
  parts_.logger.info("this server has left its cluster: when it starts again it joins as a new one");
  co_return co_await start_anew();
}

}  // namespace steppe::server
