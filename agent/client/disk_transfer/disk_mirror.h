#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/schema/nodes.pb.h"
#include "agent/volumes/archive/mirror.h"

// The two ends of an ephemeral disk's transfer by agent/volumes/archive/mirror.h. Each kept directory has a pass of its
// own, which the new node drives. All calls block.
namespace steppe::client {

inline constexpr size_t kMaxFilesNamed = 5;

// What a disk keeps of an allocation's directory: "alloc/data" and each task's "local".
std::vector<std::string> kept_directories(const std::vector<std::string>& tasks);

// The old node's end. The allocation's tasks have ended.
class DiskSourcePass {
 public:
  // `alloc` is the allocation's directory, and `alloc_path` its name on the host. kUnavailable: the pass must begin again.
  // The entries of the reply to BEGIN name the first device files, all of which are left out.
  Result<> take(const kernel::Beneath& alloc, const std::string& alloc_path, const schema::DiskMirrorStep& step,
                schema::DiskPieceReply& reply);

 private:
  std::string id_;
  std::optional<volumes::MirrorSource> source_;
};

// Another node must not plant privileged programs here, so set-id bits and file capabilities stay behind.
void drop_privileges(schema::MirrorBatch& described);

// Divides the answer of compare() into batches that are small enough for a request.
std::vector<schema::MirrorBatch> split_into_requests(const schema::MirrorBatch& wanted);

}  // namespace steppe::client
