#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/fetch/artifact_fetcher.h"
#include "agent/os/rollout/conductor.h"
#include "agent/os/rollout/image_endpoint.h"
#include "agent/schema/channel.pb.h"

namespace steppe::rollout {

// The Channel.* methods, and the leader's work for its channel (channel_state.h). Loop thread only.
//
//   state       the leader
//   any         reads the index once in each interval, and keeps it if it may follow the last one
//   fetching    downloads the files that its machines need, and publishes each image once all of them are here
//   available   with the policy "rollout": starts one inside the window, when a majority of the servers has the files
//   failed      notes the version, and leaves it to the operator
//
// Nothing is done by an expired index. After an error the next try comes with the next check.
class ChannelFollower {
 public:
  // All outlive it.
  ChannelFollower(server::Core& core, ImageEndpoint& images, Conductor& conductor);

  void download_with(std::unique_ptr<client::ArtifactFetcher> fetcher, std::string scratch);
  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done status(const schema::EmptyRequest& request, const Call& call, schema::ChannelReply& reply);
  Done follow(const schema::ChannelRequest& request, const Call& call, schema::ChannelReply& reply);
  Done check(const schema::ChannelRequest& request, const Call& call, schema::ChannelReply& reply);
  Done leave(const schema::ChannelRequest& request, const Call& call, schema::ChannelReply& reply);

  // Null erases the row. Requires `turn_`, as take_index() does.
  Done store(const schema::ChannelRecord* record);
  io::Task<Result<std::string>> download_index(std::string url, std::stop_token stop);
  // From the channel's URL unless `text` is given.
  Done take_index(schema::ChannelRecord& record, std::string text, std::stop_token stop);
  Done check_now(std::string imported, std::stop_token stop);
  Done download(std::string url, schema::ChannelFile file, std::stop_token stop);
  Done fetch_images(const schema::ChannelReply& seen, std::stop_token stop);
  Done start_rollout(const schema::ChannelRecord& record, std::stop_token stop);
  Done advance(std::stop_token stop);
  io::Task<endpoint::Outcome<>> follow_channel(server::DutyPass& pass);
  void clear_problem();

  server::Core& core_;
  ImageEndpoint& images_;
  Conductor& conductor_;
  std::unique_ptr<client::ArtifactFetcher> fetcher_;
  std::string scratch_;
  io::Permits turn_;  // of whoever changes the row
  bool try_again_ = true;  // there was a check since the last error
  std::string logged_;
};

}  // namespace steppe::rollout
