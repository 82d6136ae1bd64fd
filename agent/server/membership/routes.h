#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/router.h"
#include "agent/server/membership/replica.h"

namespace steppe::server {

// What this agent's connection pool and server know of the way to the others, for its Router. Main loop only.
class Routes final : public endpoint::Reach {
 public:
  explicit Routes(std::function<std::string()> own_node) : own_node_(std::move(own_node)) {}
  // Before the first call. `replica` is null on an agent that is no server.
  void attach(connections::Pool& conn_pool, Replica* replica) {
    conn_pool_ = &conn_pool;
    replica_ = replica;
  }

  bool serves() const override { return replica_ != nullptr && !replica_->works_for_others(); }
  bool leads() const override { return replica_ != nullptr && replica_->leading(); }
  std::shared_ptr<endpoint::Caller> leader() override;
  void found_no_leader() override {
    if (!serves()) conn_pool_->try_another_server();
  }
  Duration paced(Duration usual) const override { return conn_pool_->paced(usual); }
  io::Task<Result<>> changed(io::Deadline deadline) override;
  io::Task<Result<>> catch_up(io::Deadline deadline) override { return replica_->catch_up(std::move(deadline)); }
  std::optional<std::string> node_of_alloc(std::string_view alloc_id) override;
  std::string space_of_alloc(std::string_view alloc_id) override;
  std::string authority_for(endpoint::Method method, const endpoint::Message& request) override;
  bool is_own_node(std::string_view node_id) override { return own_node_() == node_id; }
  std::shared_ptr<endpoint::Caller> node(std::string_view node_id) override;
  std::vector<std::shared_ptr<endpoint::Caller>> other_servers() override;
  Region region(std::string_view name) const override;
  io::Task<endpoint::Outcome<std::shared_ptr<endpoint::Caller>>> way_to_region(std::string name,
                                                                               io::Deadline deadline) override;

 private:
  std::function<std::string()> own_node_;
  connections::Pool* conn_pool_ = nullptr;
  Replica* replica_ = nullptr;
};

}  // namespace steppe::server
