#pragma once

#include <gtest/gtest.h>

#include <format>
#include <memory>
#include <optional>
#include <string>

#include "agent/acl/jwt.h"
#include "agent/http/api.h"
#include "agent/http/client.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/codec.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {

template <class T>
io::Task<void> keep_result(io::Task<T> task, std::optional<T>& out) {
  out.emplace(co_await std::move(task));
}

// Turns the loop until the task is over.
template <class T>
T finish(sim::SimLoop& loop, io::Task<T> task) {
  if constexpr (std::is_void_v<T>) {
    bool over = false;
    io::start_root(loop, std::move(task), [&over] { over = true; });
    const bool ended = loop.run_until([&] { return over; }, std::chrono::minutes(30));
    STEPPE_ASSERT(ended);
  } else {
    std::optional<T> out;
    finish(loop, keep_result(std::move(task), out));
    return *std::move(out);
  }
}

inline std::string json_text(const std::string& text) {
  schema::Value value;
  value.set_text(text);
  return schema::write_json(value);
}

inline std::string field_of(const http::Response& response, const std::string& name) {
  schema::Value value;
  EXPECT_TRUE(schema::read_json(response.body, &value).ok()) << response.body;
  return acl::member(value, name).text();
}

// The HTTP API in front of `target`, and a user of it.
class Front {
 public:
  Front(SimServers& servers, const std::string& ip, io::Loop& loop, endpoint::Caller& target)
      : servers_(servers),
        network_(servers.network.host(ip)),
        api_(target, loop, {}, "global"),
        http_(loop, servers.rng, {}, options(), std::bind_front(&http::Api::handle, &api_)),
        user_(loop, *network_, servers.rng, {{{.ip = ip, .port = 4646}}, ip}) {
    http_.serve(*network_->listen({.ip = ip, .port = 4646}));
  }
  ~Front() { finish(servers_.loop, http_.stop()); }

  // `line` is "GET /v1/jobs?namespace=a". Status 0: the answer was cut.
  io::Task<http::Response> begin(std::string token, std::string line, std::string body = {}) {
    const size_t space = line.find(' '), mark = line.find('?');
    http::Request request;
    request.method = line.substr(0, space);
    request.path = line.substr(space + 1, mark - space - 1);
    if (mark != std::string::npos) request.query = *http::Query::parse(line.substr(mark + 1));
    request.body = std::move(body);
    if (!token.empty()) request.headers.emplace_back("X-Nomad-Token", token);
    auto response = co_await user_.call(std::move(request), io::Deadline::in(servers_.loop, std::chrono::minutes(10)));
    co_return response.ok() ? *std::move(response) : http::Response::text(0, response.error().message());
  }
  http::Response operator()(std::string token, std::string line, std::string body = {}) {
    return finish(servers_.loop, begin(std::move(token), std::move(line), std::move(body)));
  }

 private:
  static http::ServerOptions options() {
    http::ServerOptions out;
    out.connections_per_address = 0;
    return out;
  }

  SimServers& servers_;
  std::unique_ptr<io::Network> network_;
  http::Api api_;
  http::Server http_;
  http::Client user_;
};

// An agent that is no server and has no key, with an API. It answers what a test adds to its dispatcher.
struct PlainAgent {
  PlainAgent(SimServers& servers, const std::string& ip, const endpoint::Resolver* instead = nullptr)
      : servers(servers),
        node_id(NodeId::random(servers.rng).text()),
        network(servers.network.host(ip)),
        resolver(servers.loop, std::chrono::seconds(30)),
        dispatcher(instead != nullptr ? *instead : resolver, servers.loop),
        ways([this] { return node_id; }),
        router(servers.loop, dispatcher, ways),
        conn_pool(servers.loop, *network, servers.rng, {}, router, settings(ip)),
        api(std::in_place, servers, ip, servers.loop, router) {
    ways.attach(conn_pool, nullptr);
    resolver.attach(router, nullptr);
    conn_pool.set_node(node_id);
    conn_pool.hold_one({{"10.0.0.1", 4647}});
    servers.loop.run_for(std::chrono::seconds(2));
  }
  ~PlainAgent() {
    api.reset();
    finish(servers.loop, conn_pool.stop());
    servers.loop.run_for(std::chrono::seconds(6));
  }
  static connections::Pool::Settings settings(const std::string& name) {
    connections::Pool::Settings out{.credentials = *tls::Credentials::generate(name)};
    out.card = {.region = "global", .name = name};
    return out;
  }

  SimServers& servers;
  std::string node_id;
  std::unique_ptr<io::Network> network;
  acl::Resolver resolver;
  endpoint::Dispatcher dispatcher;
  server::Routes ways;
  endpoint::Router router;
  connections::Pool conn_pool;
  std::optional<Front> api;
};

inline SimServer::Options guarded_options(int64_t servers = 1) {
  SimServer::Options options{.expects = servers, .key = "the servers' key"};
  options.acl.enabled = true;
  return options;
}

// Servers with ACLs, bootstrapped through the API of the first.
struct Guarded {
  explicit Guarded(const SimServer::Options& options = guarded_options(), size_t spare = 0)
      : servers(7, static_cast<size_t>(options.expects) + spare) {
    if (options.expects == 1) servers[0].start(options);
    else servers.start_all(options);
    EXPECT_NE(servers.wait_for_leader(), nullptr);
    servers.loop.run_for(std::chrono::seconds(5));
    api.emplace(servers, servers[0].ip(), servers[0].loop(), servers[0].router());
    root = field_of(must("PUT /v1/acl/bootstrap"), "SecretID");
  }

  http::Response ask(std::string token, std::string line, std::string body = {}) {
    return (*api)(std::move(token), std::move(line), std::move(body));
  }
  // As management.
  http::Response must(const std::string& line, std::string body = {}) {
    http::Response response = ask(root, line, std::move(body));
    EXPECT_EQ(response.status, 200) << line << ": " << response.body;
    return response;
  }
  static std::string policy_json(const std::string& name, const std::string& rules) {
    return std::format(R"({{"Name": "{}", "Rules": {}}})", name, json_text(rules));
  }
  void policy(const std::string& name, const std::string& rules) {
    must("PUT /v1/acl/policy/" + name, policy_json(name, rules));
  }
  struct Token {
    std::string accessor, secret, policy;
  };
  // With a policy of its own. `more` are further members of its JSON, each behind a comma.
  Token token(const std::string& rules, const std::string& more = {}) {
    const std::string name = std::format("policy-{}", ++made);
    policy(name, rules);
    const auto answer =
        must("PUT /v1/acl/token", std::format(R"({{"Type": "client", "Policies": ["{}"]{}}})", name, more));
    return {field_of(answer, "AccessorID"), field_of(answer, "SecretID"), name};
  }
  // Gives the id of its evaluation.
  std::string job(const std::string& id) {
    return field_of(must("PUT /v1/jobs", schema::write_json(small_job(id))), "EvalID");
  }

  SimServers servers;
  std::optional<Front> api;
  std::string root;
  int made = 0;
};

inline const std::string kReadsDefault = R"(namespace "default" { policy = "read" })";

}  // namespace steppe::cluster
