#include "agent/cli/content/upload.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/schema/codec.h"
#include "init/io/backoff.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

// Each piece is a request on a connection of its own.
constexpr size_t kUploadPiece = 2 * content::kPieceBytes;
constexpr Duration kUploadPatience = std::chrono::seconds(30);
constexpr int kMaxUploadStarts = 3;

// Repeats the request while the cluster cannot answer. An agent that has never answered is not waited for.
io::Task<Result<http::Response>> put_patiently(Context& context, std::string path, http::Query query, std::string body,
                                               bool has_answered) {
  io::Backoff backoff(context.loop(), context.rng(), {std::chrono::milliseconds(250), std::chrono::seconds(4)});
  for (const MonoTime until = context.loop().now() + kUploadPatience;;) {
    Result<http::Response> answer = co_await context.exchange("PUT", path, query, body);
    const bool may_pass = answer.ok() ? answer->status == 500 || answer->status == 503 : has_answered;
    if (!may_pass || context.loop().now() >= until) co_return answer;
    STEPPE_CO_TRY_VOID(co_await backoff.wait({}));
  }
}

}  // namespace

Result<LocalBlob> LocalBlob::of_file(kernel::Fd file, std::string_view name) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, name));
  if (info.type != kernel::FileType::kFile) return {Code::kInvalid, std::format("{} is no regular file", name)};
  return LocalBlob{.file = std::make_shared<const kernel::Fd>(std::move(file)), .size = info.size.count};
}

Result<LocalBlob> LocalBlob::of_path(const std::string& path) {
  STEPPE_TRY(kernel::Fd file, kernel::open_host(path, O_RDONLY | O_NONBLOCK));
  return of_file(std::move(file), path);
}

Result<std::string> LocalBlob::read(uint64_t from, size_t most) const {
  std::string piece(std::min<uint64_t>(most, size - std::min(size, from)), '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(*file, offset + from, std::as_writable_bytes(std::span(piece))));
  if (count != piece.size()) return {Code::kInvalid, "the file became shorter while it was read"};
  return piece;
}

Result<> LocalBlob::compute_digest() {
  if (size > content::kMaxFile.count)
    return {Code::kExhausted,
            std::format("a layer or an artifact may have {} GiB at most", content::kMaxFile.count >> 30)};

  upgrade::Sha256 hash;
  for (uint64_t from = 0; from < size; from += content::kPieceBytes) {
    STEPPE_TRY(const std::string piece, read(from, content::kPieceBytes));
    hash.add(as_bytes(piece));
  }
  STEPPE_TRY(const upgrade::Digest found, hash.finish());
  digest = "sha256:" + hex(found);
  return {};
}

Result<kernel::Fd> temporary_file(const Environment& environment) {
  const auto given = environment.find("TMPDIR");
  std::string path = (given == environment.end() || given->second.empty() ? "/tmp" : given->second) + "/steppe-XXXXXX";
  kernel::Fd file(::mkostemp(path.data(), O_CLOEXEC));
  if (!file) return Error::from_errno(errno, "create " + path);
  (void)::unlink(path.c_str());
  return file;
}

io::Task<Result<>> send_missing_pieces(Context& context, const http::Query& place, const LocalBlob& blob) {
  std::string piece;
  for (uint64_t offset = 0;;) {
    http::Query query = place;
    query.add("begin", "true");
    query.add("offset", std::to_string(offset));
    query.add("size", std::to_string(blob.size));
    STEPPE_CO_TRY(const http::Response answer,
                  co_await put_patiently(context, "/v1/content/upload/" + content::digits_of(blob.digest),
                                         std::move(query), std::move(piece), true));
    if (answer.status != 200) co_return refusal(answer);

    schema::ContentWriteReply reply;
    STEPPE_CO_TRY_VOID(read_answer(answer.body, &reply));
    offset = reply.offset();
    if (offset >= blob.size) co_return Result<>();
    STEPPE_CO_TRY(piece, blob.read(offset, kUploadPiece));
  }
}

io::Task<Result<schema::ContentCommitReply>> commit_content(Context& context, http::Query place,
                                                            const schema::ContentCommitRequest& request) {
  STEPPE_CO_TRY(const http::Response answer,
                co_await put_patiently(context, "/v1/content", std::move(place), schema::write_json(request), false));
  if (answer.status == 409) co_return Error(Code::kExists, refusal(answer).message());
  if (answer.status != 200)
    co_return Error(answer.status == 404 ? Code::kNotFound : Code::kInvalid, refusal(answer).message());

  schema::ContentCommitReply reply;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &reply));
  co_return reply;
}

io::Task<Result<StoredBlob>> store_blob(Context& context, http::Query place, const LocalBlob& blob,
                                        schema::ContentCommitRequest names) {
  names.set_digest(blob.digest);
  for (int starts = 0;; ++starts) {
    // Without an upload this finds what the namespace has, also after a commit whose answer was lost.
    names.clear_upload_id();
    Result<schema::ContentCommitReply> stored = co_await commit_content(context, place, names);
    if (stored.ok()) co_return StoredBlob{stored->name(), starts > 0};
    if (stored.error().code() != Code::kNotFound || starts == kMaxUploadStarts) co_return stored.error();

    STEPPE_CO_TRY_VOID(co_await send_missing_pieces(context, place, blob));
    names.set_upload_id(content::digits_of(blob.digest));
    stored = co_await commit_content(context, place, names);
    if (stored.ok()) co_return StoredBlob{stored->name(), true};

    // A new leader lacks the upload, and a power cut may have damaged the part that an earlier command has sent.
    if (stored.error().code() != Code::kNotFound && starts > 0) co_return stored.error();
  }
}

}  // namespace steppe::cli
