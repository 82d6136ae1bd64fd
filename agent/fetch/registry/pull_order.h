#pragma once

#include <string>
#include <vector>

#include "agent/fetch/registry/layer_unpack.h"
#include "agent/fetch/registry/registry_client.h"

// What the agent and the process that pulls for it say to each other. Both are the same build, and nothing is stored.
namespace steppe::registry {

// The child's descriptors.
inline constexpr int kOrderFd = 3;
inline constexpr int kDirectoryFd = 4;  // the only place where it can write
inline constexpr int kAnswerFd = 5;     // 8 bytes that count what it has downloaded, then the answer
inline constexpr int kArchiveFd = 6;    // a saved image, for kReadArchive and for kUnpack from one
inline constexpr int kNoticeFd = 7;     // a line that says why the child waits
inline constexpr const char* kSavedImageFile =
    "image.tar";  // what kReadArchive and kAskDocker may leave in the directory

struct PullOrder {
  enum class Step : uint8_t { kResolve, kUnpack, kReadArchive, kAskDocker, kDownload, kLookUp };
  Step step = Step::kResolve;
  std::string image;     // Reference::text()
  Endpoint endpoint;     // for kAskDocker its url is the socket's path; for kUnpack from an archive it is empty
  Layer layer;           // kUnpack and kDownload
  std::string known_id;  // an image with this id (kAskDocker) or digest (kResolve) need not be sent
  bool local_builds_only = false;  // kAskDocker: what Docker got from a registry is kNotFound
  RegistryClient::Patience patience;
  std::string pinned_tag = {};  // kResolve: the tag that the image's digest was found by
  bool inspects_only = false;   // kAskDocker: the image is not sent
  std::string architecture = {};  // kResolve: as Platform::of() takes it
  bool keeps_layer = false;  // kUnpack and kDownload: the partial file must end up whole

  std::string encode() const;
  static Result<PullOrder> decode(std::string_view text);
};

struct PullAnswer {
  Image image;  // without an id after kUnpack, and when it is the known one
  Secret authorization;
  bool credentials_sent = false;
  Unpacked unpacked;
  std::vector<std::string> documents = {};  // kResolve: the indexes, the manifest and the configuration as they came
  std::string digest = {};  // kLookUp
};
std::string encode_pull_answer(const Result<PullAnswer>& answer);
Result<PullAnswer> decode_pull_answer(std::string_view text);

}  // namespace steppe::registry
