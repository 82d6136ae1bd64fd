#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "agent/fetch/registry/image_puller.h"

// What the source files of ImagePuller share.
namespace steppe::registry {

// One task's pull.
struct ImagePuller::Pull {
  const Request& request;
  Reference name;
  io::Deadline deadline;
  std::optional<Stored> copy;  // what the node has under that name
  Endpoint endpoint;           // where the layers are; without a URL: in `archive`
  int archive = -1;
  uint64_t bytes = 0;
  std::map<const kernel::Fd*, std::string> running;  // the children's answers, with the digests of their layers
  bool resolves_only = false;  // from_registry() sets `endpoint` and `documents`, and fetches no layer
  std::vector<std::string> documents;
  bool through_cluster = false;  // layers come from the servers
  std::map<std::string, uint64_t> arriving;  // the most that each layer's download has reached, by digest

  std::string pinned_tag = {};  // the name with its tag, if the job's version has pinned the digest in `name`
  std::optional<Stored> last_run = {};  // what this task ran under that name, if its layers are still there
  bool looks_up = false;                // only the tag's digest is wanted
  bool has_other_place = false;         // the endpoint is a mirror, and not the only place to ask
  std::optional<Code> refusal = {};     // by the registry itself
  bool was_anonymous = true;            // the request that was last denied had no credentials
  bool has_told_of_wait = false;
  bool has_told_of_download = false;
  std::string architecture = {};  // as Platform::of() takes it

  client::OnProgress progress_of(const std::string& digest) {
    return [this, digest](client::DownloadProgress now) { arriving[digest] = std::max(arriving[digest], now.arrived); };
  }
  void tell_of_download() {
    if (!std::exchange(has_told_of_download, true)) request.tell("Downloading image");
  }
};

// The right to get an image or a layer, while others who want the same wait.
struct ImagePuller::Turn {
  std::shared_ptr<void> held;
};

}  // namespace steppe::registry
