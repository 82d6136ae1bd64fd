#include "agent/server/volumes/mirror_pass.h"

#include "agent/volumes/archive/mirror.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Outcome;

MoveLink::Done MirrorPass::order(MoveLink::End end, const char* verb, schema::MoveAnswer& answer,
                                 schema::MirrorBatch batch) const {
  schema::MoveOrder details;
  details.set_pass_id(id_);
  details.set_disk_bytes(listed_.disk_bytes());
  details.set_files(listed_.files());
  details.set_current_peer(true);  // UPGRADE-FROM(0.3.0): without this, its nodes send holes as zeros.
  *details.mutable_batch() = std::move(batch);
  return link_.order(end, verb, answer, std::move(details));
}

// The source reads each piece while the target writes the one before.
MoveLink::Done MirrorPass::send(const schema::MirrorBatch& wanted) {
  using enum MoveLink::End;
  const std::vector<schema::MirrorBatch> pieces = volumes::split_into_pieces(wanted);
  if (pieces.empty()) co_return Outcome<>();

  schema::MoveAnswer read, written;
  STEPPE_CO_TRY_VOID(co_await order(kSource, volumes::order::kRead, read, pieces[0]));
  for (size_t next = 1; next < pieces.size(); ++next) {
    MoveLink::Done write = order(kTarget, volumes::order::kWrite, written, std::move(*read.mutable_batch()));
    STEPPE_CO_TRY_VOID(
        co_await link_.side_by_side(std::move(write), order(kSource, volumes::order::kRead, read, pieces[next])));
  }

  for (const schema::MirroredFile& range : wanted.files()) sent_bytes_ += range.length();
  co_return co_await order(kTarget, volumes::order::kWrite, written, std::move(*read.mutable_batch()));
}

MoveLink::Done MirrorPass::run(const char* step) {
  using enum MoveLink::End;
  schema::MoveAnswer described, wanted;
  STEPPE_CO_TRY_VOID(co_await order(kSource, volumes::order::kBeginPass, listed_));
  if (!listed_.skipped_files().empty()) {
    link_.context.core.log.warn(
        "device files stay behind on a volume's node",
        {{"files", join({listed_.skipped_files().begin(), listed_.skipped_files().end()}, ", ")}});
  }
  STEPPE_CO_TRY_VOID(co_await link_.side_by_side(order(kTarget, volumes::order::kBeginPass, wanted),
                                                 order(kSource, volumes::order::kDescribe, described)));

  for (uint64_t done = 0; !described.batch().last();) {
    link_.report(step, done, listed_.content_bytes());
    for (const schema::MirroredFile& file : described.batch().files()) done += file.length();

    MoveLink::Done compare = order(kTarget, volumes::order::kCompare, wanted, std::move(*described.mutable_batch()));
    STEPPE_CO_TRY_VOID(
        co_await link_.side_by_side(std::move(compare), order(kSource, volumes::order::kDescribe, described)));
    STEPPE_CO_TRY_VOID(co_await send(wanted.batch()));
  }
  co_return co_await order(kTarget, volumes::order::kCompare, wanted, described.batch());
}

}  // namespace steppe::server
