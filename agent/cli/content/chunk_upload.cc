#include "agent/cli/content/chunk_upload.h"

#include <set>

#include "agent/lib/chunks/chunks.h"
#include "agent/lib/content_names/content_names.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

constexpr Bytes kLeastChunkedBytes = Bytes::kib(256);

// Fails if they are nearly the whole file. Blocks.
Result<LocalBlob> gather_chunks(const Environment& environment, const LocalBlob& blob,
                                const std::vector<chunks::Chunk>& all, std::set<std::string> names) {
  std::vector<chunks::Chunk> lacking;
  uint64_t size = 0;
  for (const chunks::Chunk& chunk : all) {
    if (names.erase(chunk.name()) == 0) continue;
    lacking.push_back(chunk);
    size += chunk.size;
  }
  if (size > blob.size - blob.size / 10) return {Code::kExhausted, "the file has little of its earlier version"};

  STEPPE_TRY(kernel::Fd file, temporary_file(environment));
  for (const chunks::Chunk& chunk : lacking) {
    STEPPE_TRY(const std::string bytes, blob.read(chunk.offset, chunk.size));
    STEPPE_TRY_VOID(kernel::write_all(file, "a temporary file", as_bytes(bytes)));
  }

  STEPPE_TRY(LocalBlob gathered, LocalBlob::of_file(std::move(file), "a temporary file"));
  STEPPE_TRY_VOID(gathered.compute_digest());
  return gathered;
}

}  // namespace

bool suits_chunk_upload(const LocalBlob& blob) {
  return blob.size >= kLeastChunkedBytes.count && blob.size <= chunks::kMaxFileBytes.count;
}

io::Task<Result<uint64_t>> store_changed_chunks(Context& context, http::Query place, const LocalBlob& blob,
                                                std::string file_name, std::string base_digest) {
  const auto read = [&](uint64_t offset, size_t size) { return blob.read(offset, size); };
  STEPPE_CO_TRY(const std::vector<chunks::Chunk> all, chunks::cut(read, blob.size, blob.size));

  schema::ContentCommitRequest request;
  request.set_artifact(std::move(file_name));
  request.set_digest(blob.digest);
  request.set_media_type(std::string(chunks::kListType));
  request.set_manifest(chunks::list_bytes(all));
  request.add_references(std::move(base_digest));
  STEPPE_CO_TRY(const schema::ContentCommitReply answer, co_await commit_content(context, place, request));
  if (!answer.blob().missing()) co_return uint64_t{0};

  const auto& names = answer.blob().references();
  STEPPE_CO_TRY(const LocalBlob lacking, gather_chunks(context.environment(), blob, all, {names.begin(), names.end()}));
  STEPPE_CO_TRY_VOID(co_await send_missing_pieces(context, place, lacking));

  request.set_upload_id(content::digits_of(lacking.digest));
  STEPPE_CO_TRY_VOID(co_await commit_content(context, place, request));
  co_return lacking.size;
}

}  // namespace steppe::cli
