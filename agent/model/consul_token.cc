#include "agent/model/consul_token.h"

#include <algorithm>

#include "agent/schema/job.pb.h"

namespace steppe::model {

TokenNeed consul_token_need(const schema::TaskGroup& group, const schema::Task& task) {
  if (task.has_consul() || group.has_consul()) return TokenNeed::kStated;
  const auto has_one = [](const auto& services) {
    return std::ranges::contains(services, "consul", &schema::Service::provider);
  };
  return has_one(task.services()) || has_one(group.services()) ? TokenNeed::kImplied : TokenNeed::kNone;
}

}  // namespace steppe::model
