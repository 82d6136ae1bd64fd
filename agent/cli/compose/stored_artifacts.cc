#include "agent/cli/compose/stored_artifacts.h"

#include "agent/lib/content_names/content_names.h"

namespace steppe::cli {

io::Task<Result<std::optional<schema::ContentBlob>>> find_artifact(Context& context, std::string digest) {
  http::Query query;
  query.add("reference", std::move(digest));
  schema::ContentFindReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/content/find", std::move(query), &reply, "Blobs"));
  co_return reply.blobs().empty() ? std::nullopt : std::optional(reply.blobs(0));
}

io::Task<Result<>> read_artifact(Context& context, const schema::ContentBlob& blob,
                                 std::function<Result<>(std::string_view)> take) {
  for (uint64_t offset = 0; offset < blob.size();) {
    http::Query query;
    query.add("digest", blob.digest());
    query.add("offset", std::to_string(offset));
    query.add("most", std::to_string(content::kPieceBytes));
    schema::ContentReadReply piece;
    STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/content/artifact", std::move(query), &piece));
    if (piece.data().empty()) co_return Error(Code::kCorrupt, "the cluster's copy of what was sent ends early");

    STEPPE_CO_TRY_VOID(take(piece.data()));
    offset += piece.data().size();
  }
  co_return Result<>();
}

}  // namespace steppe::cli
