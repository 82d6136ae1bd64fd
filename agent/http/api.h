#pragma once

#include <string>

#include "agent/endpoint/caller.h"
#include "agent/endpoint/route.h"
#include "agent/http/list_encoder.h"
#include "agent/http/parked_queries.h"
#include "agent/http/server.h"
#include "agent/lib/http_message/message.h"
#include "init/base/log.h"

namespace steppe::http {

// Nomad's HTTP API over the endpoint table: finds the route, fills the method's request from path, query and body, calls
// it, and shows the reply. Knows no endpoint by name. Loop thread of the HTTP server.
class Api {
 public:
  // `caller` and `loop` outlive it. `region` is this agent's.
  Api(endpoint::Caller& caller, io::Loop& loop, log::Logger logger, std::string region)
      : caller_(caller), loop_(loop), logger_(std::move(logger)), region_(std::move(region)) {}

  // Answers one request; never fails: what goes wrong is the answer.
  io::Task<void> handle(Request& request, ResponseWriter& writer);
  // What X-Nomad-Token or a Bearer header holds.
  static Secret token_in(const Request& request);
  // ServerOptions::in_pieces, by the routes.
  static bool body_in_pieces(std::string_view method, std::string_view path);
  // ServerOptions::body_limit, by the routes.
  static Bytes body_limit(std::string_view method, std::string_view path);

 private:
  struct Exchange;

  using Answer = ParkedQueries::Answer;

  io::Task<void> send_fixed(const endpoint::FixedAnswer& answer, const Request& request, ResponseWriter& writer);
  io::Task<void> send(const Request& request, std::shared_ptr<const SharedResponse> response, ResponseWriter& writer);
  io::Task<void> serve_large(endpoint::RouteMatch match, Request& request, ResponseWriter& writer);
  io::Task<void> serve(std::unique_ptr<Exchange> exchange, ResponseWriter& writer);
  io::Task<Answer> answer(Exchange& exchange);
  io::Task<Answer> ask(Exchange& exchange);
  io::Task<Answer> encode(Exchange& exchange, endpoint::Outcome<std::unique_ptr<endpoint::Message>>& reply);
  io::Task<void> answer_stream(Exchange& exchange, ResponseWriter& writer);
  io::Task<void> answer_upload(Exchange& exchange, ResponseWriter& writer);
  io::Task<void> answer_websocket(Exchange& exchange, ResponseWriter& writer);
  endpoint::CallContext context(const Exchange& exchange, std::stop_token stop) const;

  endpoint::Caller& caller_;
  io::Loop& loop_;
  log::Logger logger_;
  const std::string region_;
  io::Permits pool_turns_{loop_, 1};  // the other threads of the pool are the log's, the workers' and the tasks'
  ListEncoder lists_{loop_, pool_turns_};
  ParkedQueries parked_{loop_};
};

// Fills a method's request from what came over HTTP. Exposed for tests.
endpoint::Outcome<std::unique_ptr<endpoint::Message>> build_request(const endpoint::RouteMatch& match, const Request& request);

}  // namespace steppe::http
