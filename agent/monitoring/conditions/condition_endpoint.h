#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/monitoring/conditions/monitor.h"

namespace steppe::conditions {

// The methods that tell how jobs and the cluster are doing.
class ConditionEndpoint {
 public:
  using PredictLoss = std::function<io::Task<Result<schema::NodeLoss>>(std::string node_id)>;

  ConditionEndpoint(server::Core& core, Monitor& monitor, PredictLoss predict_loss)
      : core_(core), monitor_(monitor), predict_loss_(std::move(predict_loss)) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done list(const schema::ConditionListRequest& request, const endpoint::Call& call, schema::ConditionListReply& reply);
  Done without(const schema::ConditionListRequest& request, const endpoint::Call& call,
               schema::ConditionListReply& reply);
  Done fleet(const schema::EmptyRequest& request, const endpoint::Call& call, schema::FleetReply& reply);
  Done next_launch(const schema::JobSpecificRequest& request, const endpoint::Call& call,
                   schema::NextLaunchReply& reply);

  server::Core& core_;
  Monitor& monitor_;
  const PredictLoss predict_loss_;
};

}  // namespace steppe::conditions
