#pragma once

#include <memory>

#include "agent/client/context/node_volumes.h"
#include "agent/client/volumes/volume_settings.h"
#include "agent/endpoint/dispatcher.h"
#include "init/base/log.h"

namespace steppe::client {

// The parts of this room as one.
class VolumeHost : public NodeVolumes {
 public:
  // Loop and servers outlive it.
  static std::unique_ptr<VolumeHost> make(io::Loop& loop, const log::Logger& logger, endpoint::Caller& servers,
                                          VolumeSettings settings, std::string region);
  // Answers the leader's calls while the client runs.
  virtual void serve(endpoint::Dispatcher& dispatcher) = 0;
};

}  // namespace steppe::client
