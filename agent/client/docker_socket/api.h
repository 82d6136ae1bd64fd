#pragma once

#include <functional>

#include "agent/client/docker_socket/node_containers.h"
#include "agent/client/docker_socket/request.h"
#include "agent/http/server.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client::docker {

// Answers the requests on one task's socket. Loop thread only.
class Api {
 public:
  // `on_refusal` gets the reason for the first request that is refused.
  Api(io::Loop& loop, NodeContainers& containers, NodeFacts node, Reader reader,
      std::function<void(std::string)> on_refusal)
      : loop_(loop),
        containers_(containers),
        node_(std::move(node)),
        reader_(std::move(reader)),
        on_refusal_(std::move(on_refusal)) {}

  static http::ServerOptions server_options();
  io::Task<void> handle(http::Request& request, http::ResponseWriter& writer);

 private:
  io::Task<Result<>> answer(const http::Request& asked, http::ResponseWriter& writer);
  Result<std::string> document(const Request& request);
  io::Task<Result<>> send_document(const Request& request, http::ResponseWriter& writer);
  io::Task<Result<>> send_events(const Request& request, http::ResponseWriter& writer);
  io::Task<Result<>> send_logs(const Request& request, http::ResponseWriter& writer);
  io::Task<Result<>> follow_logs(const Request& request, const Container& container, const kernel::Beneath& alloc,
                                 http::ResponseWriter& writer);
  io::Task<Result<>> send_stats(const Request& request, http::ResponseWriter& writer);
  bool runs(const Container& container);

  io::Loop& loop_;
  NodeContainers& containers_;
  const NodeFacts node_;
  const Reader reader_;
  std::function<void(std::string)> on_refusal_;
  io::Permits documents_{loop_, 8};  // bounds the memory of answers that nobody reads
  io::Permits readings_{loop_, 1};   // keeps a task's requests from filling the pool
};

}  // namespace steppe::client::docker
