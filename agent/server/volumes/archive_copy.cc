#include "agent/server/volumes/archive_copy.h"

#include <array>

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr auto kExport = endpoint::Method::kClientHostVolumeExport, kImport = endpoint::Method::kClientHostVolumeImport;
constexpr uint64_t kMovePiece = Bytes::mib(1).count, kComparedPiece = Bytes::mib(64).count;

schema::VolumeExportRequest reading_of(const MoveLink& link, MoveLink::End end, const std::string& version = {}) {
  schema::VolumeExportRequest request;
  request.set_node_id(link.node_id(end));
  request.set_name(link.move.name());
  request.mutable_query()->set_namespace_(link.move.space());
  request.set_version(version);
  request.set_unused(link.move.stopping());
  return request;
}

MoveLink::Done send_archive(const MoveLink& link, const schema::VolumeExportReply& archive) {
  schema::VolumeExportRequest read = reading_of(link, MoveLink::End::kSource, archive.version());
  read.set_length(kMovePiece);
  schema::VolumeImportRequest write;
  write.set_node_id(link.move.target_node_id());
  write.set_name(link.move.name());
  write.mutable_write()->set_namespace_(link.move.space());
  write.set_sha256(archive.version());
  write.set_size(archive.size());
  write.set_replace(true);
  write.set_moving(true);

  while (true) {
    schema::VolumeImportReply written;
    schema::VolumeExportReply next;
    read.set_offset(write.offset() + write.data().size());
    if (read.offset() >= write.size()) {
      STEPPE_CO_TRY_VOID(co_await link.call(kImport, write, written));
    } else {
      STEPPE_CO_TRY_VOID(
          co_await link.side_by_side(link.call(kImport, write, written), link.call(kExport, read, next)));
    }
    if (written.done()) co_return Outcome<>();

    const bool whole = written.received() >= write.size();
    link.report(whole ? "unpacking" : "copying", written.received(), archive.size());
    if (write.offset() == 0 && write.data().empty() && written.received() > 0)
      link.context.core.log.info("a volume's move resumes", {{"volume", write.name()}, {"offset", written.received()}});

    write.set_offset(written.received());
    write.set_data(read.offset() == written.received() ? std::move(*next.mutable_data()) : std::string());
  }
}

// Both nodes read their files again, so this covers contents, owners, links and attributes as they were written.
MoveLink::Done compare_archives(const MoveLink& link, const schema::VolumeExportReply& archive) {
  const Error differs(
      Code::kCorrupt,
      "the copy differs from the source; the new node's file system may lack attributes or exact times");
  schema::VolumeExportReply copied;
  STEPPE_CO_TRY_VOID(co_await link.call(kExport, reading_of(link, MoveLink::End::kTarget), copied));
  if (copied.size() != archive.size()) co_return differs;

  std::array sides{reading_of(link, MoveLink::End::kTarget, copied.version()),
                   reading_of(link, MoveLink::End::kSource, archive.version())};
  for (uint64_t offset = 0; offset < copied.size(); offset += kComparedPiece) {
    link.report("verifying", offset, archive.size());

    for (schema::VolumeExportRequest& side : sides) {
      side.set_digest(true);
      side.set_offset(offset);
      side.set_length(kComparedPiece);
    }

    schema::VolumeExportReply of_target, of_source;
    STEPPE_CO_TRY_VOID(
        co_await link.side_by_side(link.call(kExport, sides[0], of_target), link.call(kExport, sides[1], of_source)));
    if (of_target.sha256() != of_source.sha256()) co_return differs;
  }
  co_return Outcome<>();
}

}  // namespace

MoveLink::Done check_archivable(const MoveLink& link) {
  schema::VolumeExportReply archive;
  const Outcome<> listed = co_await link.call(kExport, reading_of(link, MoveLink::End::kSource), archive);
  const bool met_writer =
      !listed.ok() && (listed.error().code() == Code::kExists || listed.error().code() == Code::kNotFound);
  co_return met_writer ? Outcome<>() : listed;
}

MoveLink::Done copy_as_archive(const MoveLink& link) {
  schema::VolumeExportReply archive;
  STEPPE_CO_TRY_VOID(co_await link.call(kExport, reading_of(link, MoveLink::End::kSource), archive));

  // An earlier attempt may have finished the copy.
  Outcome<> equal = co_await compare_archives(link, archive);
  if (equal.ok() || is_passing(equal.error())) co_return equal;

  STEPPE_CO_TRY_VOID(co_await send_archive(link, archive));
  co_return co_await compare_archives(link, archive);
}

}  // namespace steppe::server
