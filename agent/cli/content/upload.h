#pragma once

#include <memory>
#include <string>

#include "agent/cli/core/context.h"
#include "agent/schema/content.pb.h"
#include "init/sys/kernel/fd.h"

namespace steppe::cli {

// Bytes of this host on their way into the cluster: a file, or a part of an archive.
struct LocalBlob {
  std::shared_ptr<const kernel::Fd> file;
  uint64_t offset = 0, size = 0;
  std::string digest = {};  // "sha256:..."

  static Result<LocalBlob> of_file(kernel::Fd file, std::string_view name);
  static Result<LocalBlob> of_path(const std::string& path);
  Result<std::string> read(uint64_t from, size_t most) const;
  // Reads all of it, and sets `digest`.
  Result<> compute_digest();
};

// Returns a file without a name in $TMPDIR.
Result<kernel::Fd> temporary_file(const Environment& environment);

struct StoredBlob {
  std::string name;  // by which a job names it
  bool was_sent = false;  // false: the namespace had it
};
// Stores the blob under the names in `names`, and sends only what the namespace lacks. It goes on after a broken
// connection or a change of leader, and a later command goes on where this one was interrupted. Without names it
// restores a file that the namespace has pushed before, and gives kExists for any other.
io::Task<Result<StoredBlob>> store_blob(Context& context, http::Query place, const LocalBlob& blob,
                                        schema::ContentCommitRequest names);
// Completes the upload whose id is the digits of the blob's digest.
io::Task<Result<>> send_missing_pieces(Context& context, const http::Query& place, const LocalBlob& blob);
// Stores a manifest, or what has been uploaded.
io::Task<Result<schema::ContentCommitReply>> commit_content(Context& context, http::Query place,
                                                            const schema::ContentCommitRequest& request);

}  // namespace steppe::cli
