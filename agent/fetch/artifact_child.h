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

inline constexpr int kInputFd = 7;  // an upload's file, or the cache's
// What the process makes for the cache has this name: a download that has no PartialFile, and an archive's one file.
inline constexpr const char* kMadeFile = "file";
// An archive or an encoded answer may unpack to so many times its size where a group's ephemeral_disk is smaller.
inline constexpr uint64_t kUsualExpansion = 10;

struct ArtifactOrder {
  ArtifactFetcher::Request request;
  archive::Limits limits;
  Bytes max_download = Bytes::gib(100);
  int64_t time_limit_s = 1800;
  std::vector<std::string> readable;  // paths of the host that it may read besides what resolving and TLS always need
  std::string alloc_dir;              // of all allocs; of the files below it only the alloc's own can be fetched
  std::vector<std::string> allowed_paths = {"/"};  // as in ArtifactSettings

  // All steps but the first work in a scratch directory of the cache.
  enum class Step : uint8_t {
    kWhole,     // fetches the artifact into the task's directory
    kDownload,  // downloads, decodes and verifies the file, and reports its note. No note: `kept_note` still holds
    kCheck,     // verifies the input. If that had to be decoded, it makes kMadeFile and reports the new note
    kUnpack,    // unpacks the input
  };
  Step step = Step::kWhole;
  std::string kept_note = {}, fault_note = {};  // encoded ArtifactNotes; each may be empty
  Bytes spare = {};  // A download is refused if it would leave less of the disk than this, and less than its own size.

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
