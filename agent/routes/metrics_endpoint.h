#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "agent/client/api/node_sampler.h"
#include "agent/config/agent_config.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/membership/replica.h"
#include "agent/telemetry/exposition.h"
#include "init/io/stream.h"

namespace steppe::agent {

client::NodeSampler::Options sampler_options(const config::Telemetry& given, const std::string& node_name);

// Gathers the metrics of the agent's roles, for /v1/metrics and for statsd. Server loop.
class MetricsEndpoint {
 public:
  struct Parts {  // all outlive the endpoint
    io::Loop& loop;
    io::Network& network;
    log::Logger logger;
    telemetry::Registry& registry;
    endpoint::Dispatcher& dispatcher;
    server::Replica* server;  // null without that role
    std::function<void(const telemetry::LabelPairs&, telemetry::Report&)> conditions = {};  // of a server
    // Both are empty without that role. `update_client` samples anew, and returns on the loop that it is given.
    std::function<std::shared_ptr<const telemetry::Report>()> client = {};
    std::function<io::Task<void>(io::Loop& home)> update_client = {};
    std::function<void(telemetry::Report&)> forwarding = {};  // adds the counters of log forwarding
    std::function<void(telemetry::Report&)> link = {};  // adds those of the connection to the servers
  };

  // Registers its method with the dispatcher.
  MetricsEndpoint(const config::Telemetry& given, const std::string& node_name, Parts parts);
  // Starts a sender for each statsd address of the configuration.
  void start(io::Scope& scope);

 private:
  struct Gathered {
    telemetry::Report registry, server, link;
    std::shared_ptr<const telemetry::Report> client = std::make_shared<telemetry::Report>();
    telemetry::Reports all() const { return {&registry, &server, &link, client.get()}; }
  };

  Gathered gather();
  io::Task<endpoint::Outcome<>> answer(const schema::AgentRequest& request, const endpoint::Call& call,
                                       schema::AgentReply& reply);
  io::Task<void> send_to(std::string address, telemetry::StatsdEncoder encoder, std::stop_token stop);
  io::Task<Result<>> send_once(const std::string& address, std::vector<std::string> datagrams, std::stop_token stop);

  const config::Telemetry options_;
  const telemetry::LabelPairs labels_;
  const telemetry::NameFilter filter_;
  Parts parts_;
  uint64_t calls_counted_ = 0;
};

}  // namespace steppe::agent
