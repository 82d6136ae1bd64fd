#pragma once

#include <set>
#include <string>

#include "agent/server/volumes/volume_context.h"

namespace steppe::server {

// Enters each node's complete copies into the rows once, after a restore of the cluster's state has turned those back.
// Loop thread.
class CopyAdoption final : public DataPlanner {
 public:
  explicit CopyAdoption(VolumeContext& context) : context_(context) {
    context.core.data.add(*this, {state::Table::kNodes});
  }

  void begin_term() override { adopted_.clear(); }
  DataPlan plan(const state::Snapshot& snapshot, const std::string& node_id) override;

 private:
  DataOperation::Done adopt(std::string node_id, std::stop_token stop);

  VolumeContext& context_;
  std::set<std::string> adopted_;
};

}  // namespace steppe::server
