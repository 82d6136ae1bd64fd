#pragma once

#include <map>
#include <memory>
#include <optional>

#include "agent/client/hooks/log_keeper.h"
#include "agent/client/node_logs/failure_reporter.h"
#include "agent/client/node_logs/retention.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/logs/forward/host_feeds.h"

namespace steppe::client {

// All that a node does with logs beside writing them. The client's loop.
class NodeLogs final : public LogKeeper {
 public:
  struct Parts {  // the references outlive it
    io::Loop& loop;
    Rng& rng;
    const Clock& clock;  // also outlives the loop
    log::Logger logger;
    endpoint::Caller& servers;
    logs::HostFeeds& host;
    logs::Settings settings;
    std::string node_name, alloc_dir, records_dir;
    resolver::CatalogLookup catalog;
  };
  explicit NodeLogs(Parts parts);

  // Before the client runs.
  void serve(Client& client, endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

  std::unique_ptr<TaskHook> make_hook(const TaskHookContext& context, const TaskInput& input) override;
  void alloc_changed(const std::string& alloc_id) override;
  io::Task<void> before_removal(std::string alloc_id) override;

 private:
  struct ActiveRoute {
    schema::OutputRoute route;
    logs::Receiver receiver;
    std::stop_source stop;
  };

  // The tasks of the allocations whose ids begin so, present or kept.
  std::vector<logs::Source> sources(const std::string& alloc_prefix) const;
  io::Task<endpoint::Outcome<>> search(const schema::NodeOutputRequest& request, io::Deadline deadline,
                                       schema::NodeOutputReply& reply);

  io::Task<void> write_held_output(const std::vector<logs::Source>& of, MonoTime until);

  io::Task<void> resume_routes();
  Result<> start_route(const schema::OutputRoute& route);
  io::Task<void> run_route(std::string name);

  const Parts parts_;
  std::unique_ptr<io::Network> network_;
  logs::ForwardContext forwarding_;
  LogRetention retention_;
  Client* client_ = nullptr;
  std::optional<FailureReporter> failures_;

  std::map<std::string, ActiveRoute> routes_;  // by the name of their record
  io::Permits searches_;
  io::Scope scope_;
};

}  // namespace steppe::client
