#pragma once

#include <string>
#include <vector>

#include "agent/fetch/artifact_plan.h"
#include "agent/fetch/fetcher.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::client {

// The process that fetches and unpacks one artifact: what comes from outside is parsed here, without capabilities, under
// seccomp, with no files in reach but the task's and those that names and TLS need (kernel::confine_self), and its crash is an
// error message.

inline constexpr int kContentFd = 7;  // ArtifactFetcher::Request::content

struct ArtifactOrder {
  ArtifactFetcher::Request request;
  archive::Limits limits;
  Bytes max_download = Bytes::gib(100);
  int64_t time_limit_s = 1800;
  std::vector<std::string> readable;  // paths of the host that it may read besides what resolving and TLS always need
  std::string alloc_dir;              // of all allocs; of the files below it only the alloc's own can be fetched
  std::vector<std::string> allowed_paths = {"/"};  // as in ArtifactSettings
  bool keeps = false;                              // the agent reads kArtifactNoteFd
  std::string kept_note = {}, fault_note = {};     // as KeptArtifact::find() gives them

  std::string encode() const;
  static Result<ArtifactOrder> decode(ByteView bytes);
};

// The child's main(): reads an order from `order_fd`, works beneath `directory_fd`, writes its answer to `answer_fd`.
int artifact_fetch_main(int order_fd, int directory_fd, int answer_fd, kernel::FileGuard strongest = kernel::FileGuard::kLandlock);

// "ok" and the notes, a line each, or a code name and a message. At most kMaxAnswer bytes.
inline constexpr size_t kMaxAnswer = 4096;
std::string encode_answer(const Result<ArtifactFetcher::Notes>& result);
Result<ArtifactFetcher::Notes> decode_answer(std::string_view text);

// Unpacks or stores what was downloaded; `from` is read twice, so that a bad archive leaves nothing behind.
Result<ArtifactFetcher::Notes> place_artifact(const ArtifactPlan& plan, const kernel::Fd& from, const kernel::Beneath& directory, const archive::Limits& limits);

}  // namespace steppe::client
