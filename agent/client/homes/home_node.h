#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/homes/task_data.h"
#include "agent/client/link/home_link.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {

// What the parts of this room need of the client. All of it outlives them.
struct HomeNode {
  static constexpr Duration kCallLimit = std::chrono::seconds(30);
  static constexpr Duration kWatchLimit = std::chrono::minutes(6);  // a server answers after about five

  const ClientContext& context;
  const std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>>& allocs;
  HomeLink* servers = nullptr;  // with null, ask() gives kUnsupported
  // Whether the servers are this node's cluster, and it has compared its allocations with theirs.
  std::function<bool()> in_step;
  DataRoots roots;

  // Adds who asks, and calls the servers.
  template <class Request, class Reply>
  io::Task<Result<>> ask(Request request, Reply& reply, Duration limit, std::stop_token stop) const {
    if (servers == nullptr) co_return Error(Code::kUnsupported, "the servers know no homes");
    if (!in_step()) co_return Error(Code::kUnavailable, "the node is not in touch with its cluster");

    request.set_node_id(context.node->id());
    request.set_secret_id(context.node->secret_id());
    if constexpr (requires { request.query(); }) request.mutable_query()->set_region(context.region);
    else request.mutable_write()->set_region(context.region);
    co_return co_await servers->ask(request, reply, io::Deadline::in(context.loop, limit, std::move(stop)));
  }
};

}  // namespace steppe::client
