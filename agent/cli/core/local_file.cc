#include "agent/cli/core/local_file.h"

#include <fcntl.h>

#include <algorithm>
#include <span>

#include "agent/schema/machine.pb.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

constexpr size_t kPiece = 1 << 20;  // of an image, a request

Result<std::string> digest_of(const kernel::Fd& file, uint64_t size) {
  upgrade::Sha256 hash;
  std::string piece(kPiece, '\0');
  for (uint64_t at = 0; at < size;) {
    STEPPE_TRY(const size_t got, kernel::read_at(file, at, std::as_writable_bytes(std::span(piece))));
    if (got == 0) return Error(Code::kInvalid, "the file became shorter while it was read");
    hash.add(as_bytes(std::string_view(piece).substr(0, got)));
    at += got;
  }
  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  return hex(digest);
}

}  // namespace

Result<LocalFile> open_local(const std::string& path) {
  LocalFile out;
  STEPPE_TRY(out.file, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(out.file, path));
  if (info.type != kernel::FileType::kFile) return Error(Code::kInvalid, path + " is no regular file");
  out.size = info.size.count;
  STEPPE_TRY(out.digest, digest_of(out.file, out.size));
  return out;
}

io::Task<Result<>> upload_file(Context& context, std::string below, const LocalFile& local, std::string keep) {
  const uint64_t size = local.size;
  std::string piece;
  uint64_t at = 0;
  // The first answer says how much of it is there already. Each piece must bring it forward.
  for (bool asked = false; !asked || at < size; asked = true) {
    if (asked) {
      piece.resize(std::min<uint64_t>(kPiece, size - at));
      STEPPE_CO_TRY(const size_t got, kernel::read_at(local.file, at, std::as_writable_bytes(std::span(piece))));
      if (got == 0) co_return Error(Code::kInvalid, "the file became shorter while it was read");
      piece.resize(got);
    }
    http::Query query;
    query.add("offset", std::to_string(at));
    query.add("size", std::to_string(size));
    if (!keep.empty()) query.add("keep", keep);
    STEPPE_CO_TRY(const http::Response response,
                  co_await context.request("PUT", below + local.digest, std::move(query), piece));
    schema::MachineUploadReply reply;
    STEPPE_CO_TRY_VOID(cli::read_answer(response.body, &reply));
    if (reply.offset() > size || (asked && reply.offset() <= at))
      co_return Error(Code::kUnavailable, "another upload is under way there");
    at = reply.offset();
  }
  co_return Result<>();
}

}  // namespace steppe::cli
