#include "agent/os/rollout/service.h"

#include "agent/os/rollout/catch_up.h"
#include "agent/os/rollout/channel_follower.h"
#include "agent/os/rollout/image_endpoint.h"
#include "agent/os/rollout/rollout_endpoint.h"

namespace steppe::rollout {

struct Service::Parts {
  Parts(server::Replica& replica, endpoint::Reach& reach, std::string directory)
      : core(replica.core()),
        conductor(replica),
        rollouts(replica.core(), conductor),
        images(replica.core(), reach, std::move(directory)),
        channel(replica.core(), images, conductor),
        scope(replica.core().loop) {}

  server::Core& core;
  Conductor conductor;
  RolloutEndpoint rollouts;
  ImageEndpoint images;
  ChannelFollower channel;
  std::unique_ptr<Driver> driver;
  io::Scope scope;
};

Service::Service(server::Replica& replica, endpoint::Reach& reach, std::string directory, MakeDriver make_driver)
    : parts_(std::make_unique<Parts>(replica, reach, std::move(directory))) {
  parts_->driver = make_driver(replica.core(), parts_->conductor);
}
Service::~Service() = default;

void Service::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->rollouts.add_methods(dispatcher);
  parts_->images.add_methods(dispatcher);
  parts_->channel.add_methods(dispatcher);
  parts_->driver->add_methods(dispatcher);
}

void Service::download_with(std::unique_ptr<client::ArtifactFetcher> fetcher, std::string scratch) {
  parts_->channel.download_with(std::move(fetcher), std::move(scratch));
}

Conductor& Service::conductor() { return parts_->conductor; }

void Service::start() {
  parts_->scope.spawn(parts_->driver->run(parts_->scope.token()));
  parts_->scope.spawn(parts_->channel.run(parts_->scope.token()));
  parts_->scope.spawn(parts_->conductor.run(parts_->scope.token()));
  parts_->scope.spawn(run_catch_ups(parts_->core, parts_->conductor, parts_->scope.token()));
  parts_->scope.spawn(parts_->images.keep_copies(parts_->scope.token()));
}

void Service::request_stop() { parts_->scope.request_stop(); }
io::Task<void> Service::join() { return parts_->scope.join(); }

}  // namespace steppe::rollout
