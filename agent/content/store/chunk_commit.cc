// The leader's part in uploading an artifact as its difference from an earlier one. agent/lib/chunks has the protocol.
#include <fcntl.h>

#include "agent/content/store/user_methods.h"
#include "agent/lib/chunks/chunks.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::content {
namespace {

// Blocks.
class ChunkSources {
 public:
  // Returns the chunks of the base.
  endpoint::Outcome<std::vector<chunks::Chunk>> open(ServerFiles& files, const schema::ContentBlob& base,
                                                     const ServerFiles::Upload& upload, uint64_t new_size) {
    if (!upload.id.empty()) {
      STEPPE_TRY(upload_, files.open(upload));
    }

    STEPPE_TRY(const std::string path, files.store().find(digits_of(base.digest())));
    STEPPE_TRY(base_, kernel::open_host(path, O_RDONLY));
    STEPPE_TRY(std::vector<chunks::Chunk> found, chunks::cut(reader_of(base_), base.size(), new_size));
    return found;
  }

  Result<std::string> read(const chunks::Assembly& assembly, uint64_t offset) const {
    return assembly.read(offset, kPieceBytes, reader_of(base_), reader_of(upload_));
  }

 private:
  static chunks::Read reader_of(const kernel::Fd& file) {
    return [&file](uint64_t offset, size_t size) { return images::read_piece(file, offset, size); };
  }

  kernel::Fd base_, upload_;
};

}  // namespace

UserMethods::Done UserMethods::assemble(const schema::ContentCommitRequest& request, const Call& call,
                                        schema::ContentCommitReply& reply) {
  const Result<std::vector<chunks::Chunk>> wanted = chunks::parse_list(request.manifest());
  if (!wanted.ok()) co_return endpoint::bad_request(wanted.error().message());
  const uint64_t size = wanted->back().offset + wanted->back().size;

  const auto base = find_blob(core_.store.snapshot(), call.space(), "", request.references(0));
  if (!base || base->missing()) co_return endpoint::not_found("base");
  if (base->size() > chunks::kMaxFileBytes.count) co_return endpoint::too_large("the base is too large");

  ChunkSources sources;
  const ServerFiles::Upload sent{call.space(), request.upload_id()};
  const auto open = [&] { return sources.open(parts_.files, *base, sent, size); };
  STEPPE_CO_TRY(const std::vector<chunks::Chunk> present, co_await bulk::run(core_.loop, open));

  const chunks::Assembly assembly(*wanted, present);
  if (sent.id.empty() && !assembly.lacking().empty()) {
    reply.mutable_blob()->set_missing(true);
    for (const chunks::Chunk& chunk : assembly.lacking()) reply.mutable_blob()->add_references(chunk.name());
    co_return endpoint::Outcome<>();
  }

  // The chunks are open, and no longer count towards the quota. A client that sends the whole file goes on with this
  // upload, so each piece begins where the upload ends.
  if (!sent.id.empty()) co_await drop_upload(sent);
  const ServerFiles::Upload whole{call.space(), digits_of(request.digest())};
  co_await free_a_place(whole);
  STEPPE_CO_TRY_VOID(co_await admit_upload(whole, size, 0));

  for (uint64_t offset = 0; offset < size;) {
    if (call.deadline().stop.stop_requested()) co_return Error(Code::kCancelled, "the caller has gone");
    const auto append = [&]() -> endpoint::Outcome<uint64_t> {
      const Result<std::string> piece = sources.read(assembly, offset);
      if (!piece.ok()) return endpoint::bad_request(piece.error().message());
      const auto unknown = offset == 0 ? ServerFiles::Unknown::kBegin : ServerFiles::Unknown::kRefuse;
      return parts_.files.append(whole, offset, as_bytes(*piece), unknown);
    };
    STEPPE_CO_TRY(offset, co_await bulk::run(core_.loop, append));
  }
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::content
