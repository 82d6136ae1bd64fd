#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/os/images/delta_cache.h"
#include "agent/os/images/store.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/core.h"

namespace steppe::rollout {

// A node gets the image of its lease, and the extensions of that, of the images in its slots, and of those that network
// boot offers to everybody.
bool may_fetch(const state::Snapshot& snapshot, const std::string& node_id, const std::string& digest);

// The Image.* methods, and this server's copies of the images' files. An image is uploaded to the leader, which judges it
// and writes its row; each server then copies the file from one that has it, and removes files that have no row.
class ImageEndpoint {
 public:
  // All outlive it.
  ImageEndpoint(server::Core& core, endpoint::Reach& reach, std::string directory)
      : core_(core),
        reach_(reach),
        store_(directory, images::Store::Keeps::kAll),
        deltas_(store_, std::move(directory) + "/deltas") {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> keep_copies(std::stop_token stop);

  images::Store& store() { return store_; }
  // Publishes an image whose file is in the store, with those of its extensions that are. Leader only.
  io::Task<endpoint::Outcome<schema::Image>> admit(std::string digest, std::string by);
  io::Task<int64_t> count_copies(schema::Image image, io::Deadline deadline);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done upload(const schema::ImageUploadRequest& request, const Call& call, schema::ImageUploadReply& reply);
  Done publish(const schema::ImageChangeRequest& request, const Call& call, schema::ImagePublishReply& reply);
  Done remove(const schema::ImageChangeRequest& request, const Call& call, schema::GenericReply& reply);
  Done list(const schema::EmptyRequest& request, const Call& call, schema::ImageListReply& reply);
  Done fetch(const schema::ImageReadRequest& request, const Call& call, schema::ImageReadReply& reply);
  Done read_here(const schema::ImageReadRequest& request, schema::ImageReadReply& reply);
  Done read_delta(schema::ImageReadRequest request, schema::ImageReadReply& reply);
  Done read_elsewhere(schema::ImageReadRequest request, io::Deadline deadline, schema::ImageReadReply& reply);
  io::Task<endpoint::Outcome<schema::Image>> judge(std::string digest);
  io::Task<bool> note_extensions(schema::Image& image);
  Done copy(images::Store::File file, std::stop_token stop);
  io::Task<bool> look_at_files(std::stop_token stop);  // false: something is to be looked at again

  server::Core& core_;
  endpoint::Reach& reach_;
  images::Store store_;
  images::DeltaCache deltas_;
  std::map<std::string, MonoTime> strays_;  // files without a row, and when they last grew
  std::set<std::string> published_;  // at the last look
};

}  // namespace steppe::rollout
