#pragma once

#include <string>

#include "agent/client/volumes/node_link.h"
#include "agent/client/volumes/volume_host.h"

namespace steppe::client {

// Tells the servers by an attribute while the node's restic is too old. Loop thread of the client.
class ResticWatch final : public VolumeHost::Part {
 public:
  explicit ResticWatch(NodeLink& node) : node_(node) {}

  io::Task<void> start() override;
  void describe(schema::Node& node) const override;

  // As restic::check_installed(), and brings the attribute up to date.
  io::Task<Result<>> check(std::stop_token stop);

 private:
  io::Task<void> follow_program(std::stop_token stop);

  NodeLink& node_;
  std::string too_old_;
};

}  // namespace steppe::client
