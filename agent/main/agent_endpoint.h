#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/main/client_role.h"
#include "agent/server/membership/replica.h"
#include "agent/main/settings.h"
#include "init/json/writer.h"

namespace steppe::agent {

// What the configuration says when it is read again.
Result<Settings> reload_settings(const Settings& settings);

// What the agent says about itself, and the parser of job files that the API offers. Server loop.
class AgentEndpoint {
 public:
  // Roles that the agent does not have are null. All outlive it.
  AgentEndpoint(const Settings& settings, io::Loop& loop, server::Replica* server, ClientRole* client)
      : settings_(settings), loop_(loop), server_(server), client_(client) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Call = endpoint::Call;
  io::Task<endpoint::Outcome<>> self(const schema::AgentRequest& request, const Call& call, schema::AgentReply& reply);
  io::Task<endpoint::Outcome<>> health(const schema::AgentRequest& request, const Call& call, schema::AgentReply& reply);
  io::Task<endpoint::Outcome<>> parse(const schema::JobsParseRequest& request, const Call& call, schema::SingleJobReply& reply);

  std::vector<std::string> known_servers() const;
  void write_stats(json::Writer& writer) const;

  const Settings& settings_;
  io::Loop& loop_;
  server::Replica* server_;
  ClientRole* client_;
  io::Permits parsing_{loop_, 1};  // job files are parsed on the pool, whose other threads the log needs
};

}  // namespace steppe::agent
