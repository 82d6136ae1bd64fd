// volume export and volume import.
#include "agent/cli/data/volume_archive.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/local_file.h"
#include "agent/cli/data/commands.h"
#include "agent/cli/data/lookup.h"
#include "agent/cli/data/transfer.h"
#include "agent/schema/backups.pb.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli {
namespace {

constexpr uint64_t kArchivePiece = Bytes::mib(1).count, kVerifiedRange = Bytes::mib(16).count;
constexpr std::string_view kVolumeAndFile = "This command takes two arguments: <volume> <file>";

std::string archive_route(const VolumePlace& volume) {
  return std::format("/v1/node/{}/volume/{}/archive", volume.node_id, http::percent_encode(volume.name));
}

http::Query archive_query(const VolumePlace& volume) {
  http::Query query;
  query.add("kind", volume.kind);
  return query;
}

Result<std::string> read_range(const kernel::Fd& file, uint64_t offset, uint64_t length) {
  std::string bytes(length, '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(file, offset, std::as_writable_bytes(std::span(bytes))));
  bytes.resize(count);
  return bytes;
}

// Makes a file equal to the volume's archive. What the file holds already is kept where its digest is the node's.
class Export {
 public:
  Export(Context& context, const VolumePlace& volume)
      : transfer_(context), route_(archive_route(volume)), query_(archive_query(volume)) {
    // The server would spend far more time on gzip than on all else.
    context.add_header("Accept-Encoding", "identity");
  }

  io::Task<Result<>> begin() { return transfer_.ask("GET", route_, query_, archive_); }

  // Returns the file's SHA-256.
  io::Task<Result<std::string>> fill(const kernel::Fd& file) {
    upgrade::Sha256 whole;
    for (uint64_t offset = 0; offset < size(); offset += kVerifiedRange) {
      STEPPE_CO_TRY(const std::string bytes,
                    co_await fill_range(file, offset, std::min(kVerifiedRange, size() - offset)));
      whole.add(as_bytes(bytes));
      transfer_.progress("copying", offset + bytes.size(), size());
    }

    if (::ftruncate(file.get(), static_cast<off_t>(size())) != 0 || ::fsync(file.get()) != 0)
      co_return Error::from_errno(errno, "write the archive");
    STEPPE_CO_TRY(const upgrade::Digest digest, whole.finish());
    co_return hex(digest);
  }

  uint64_t size() const { return archive_.size(); }
  uint64_t reused() const { return reused_; }

 private:
  http::Query range(uint64_t offset, uint64_t length) const {
    http::Query query = query_;
    query.add("version", archive_.version());
    query.add("offset", std::to_string(offset));
    query.add("length", std::to_string(length));
    return query;
  }

  io::Task<Result<std::string>> fill_range(const kernel::Fd& file, uint64_t offset, uint64_t length) {
    http::Query query = range(offset, length);
    query.add("digest", "true");
    schema::VolumeExportReply expected;
    STEPPE_CO_TRY_VOID(co_await transfer_.ask("GET", route_, std::move(query), expected));
    const auto is_right = [&](const std::string& bytes) {
      return hex(upgrade::sha256(as_bytes(bytes))) == expected.sha256();
    };

    STEPPE_CO_TRY(std::string bytes, read_range(file, offset, length));
    if (is_right(bytes)) {
      reused_ += length;
      co_return bytes;
    }

    if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
      co_return Error::from_errno(errno, "write the archive");
    for (uint64_t done = 0; done < length; done += kArchivePiece) {
      schema::VolumeExportReply piece;
      STEPPE_CO_TRY_VOID(co_await transfer_.ask("GET", route_, range(offset + done, kArchivePiece), piece));
      STEPPE_CO_TRY_VOID(kernel::write_all(file, "the archive", as_bytes(piece.data())));
    }

    STEPPE_CO_TRY(bytes, read_range(file, offset, length));
    if (is_right(bytes)) co_return bytes;
    co_return Error(Code::kCorrupt,
                    "what arrived differs from the volume: stop the job that writes to it, and try again");
  }

  Transfer transfer_;
  const std::string route_;
  const http::Query query_;
  schema::VolumeExportReply archive_;
  uint64_t reused_ = 0;
};

io::Task<Result<>> export_volume(Context& context, const Flags& flags) {
  const std::filesystem::path path = flags.words()[1];
  const std::string name = path.filename(), part = name + ".part";
  if (name.empty() || name == "-" || name.ends_with("gz") || name.ends_with(".zst") || name.ends_with(".xz"))
    co_return Error(Code::kInvalid, "the archive is an uncompressed file: give a name such as data.tar");
  if (io::kind_of_path(path) != io::PathKind::kMissing)
    co_return Error(Code::kExists, path.string() + " exists already");
  STEPPE_CO_TRY(const kernel::Beneath directory,
                kernel::Beneath::at(path.has_parent_path() ? path.parent_path() : "."));

  STEPPE_CO_TRY(const VolumePlace volume, co_await find_volume_place(context, flags, model::kHostVolume));
  Export archive(context, volume);
  STEPPE_CO_TRY_VOID(co_await archive.begin());
  STEPPE_CO_TRY(const kernel::Fd file, directory.open(part, O_RDWR | O_CREAT, 0600));
  STEPPE_CO_TRY(const std::string digest, co_await archive.fill(file));

  STEPPE_CO_TRY_VOID(directory.move(part, directory, name));
  STEPPE_CO_TRY_VOID(directory.write(name + ".sha256", as_bytes(std::format("{}  {}\n", digest, name)), 0644,
                                     kernel::Beneath::Sync::kYes));
  if (archive.reused() > 0)
    context.ui().line(std::format("Resumed: {} were there already", size_text(archive.reused())));
  context.ui().line(printable(
      std::format("Exported volume {} to {} ({}, verified)", volume.name, path.string(), size_text(archive.size()))));
  co_return Result<>();
}

io::Task<Result<>> import_volume(Context& context, const Flags& flags) {
  const std::string& path = flags.words()[1];
  STEPPE_CO_TRY(const VolumePlace volume, co_await find_volume_place(context, flags, model::kHostVolume));
  STEPPE_CO_TRY(const LocalFile local, open_local(path));
  if (const auto noted = read_unchecked_text(path + ".sha256", Bytes::kib(8));
      noted.ok() && !noted->starts_with(local.digest))
    co_return Error(Code::kCorrupt, std::format("{0} is damaged: its digest is not the one in {0}.sha256", path));

  const PresentFiles present = flags.on("replace") ? PresentFiles::kReplace : PresentFiles::kRefuse;
  STEPPE_CO_TRY_VOID(co_await import_archive(context, volume, local, present));
  context.ui().line(
      printable(std::format("Imported {} into volume {} ({}, verified)", path, volume.name, size_text(local.size))));
  co_return Result<>();
}

}  // namespace

io::Task<Result<>> export_archive(Context& context, const VolumePlace& volume, const kernel::Fd& file) {
  Export archive(context, volume);
  STEPPE_CO_TRY_VOID(co_await archive.begin());
  STEPPE_CO_TRY_VOID(co_await archive.fill(file));
  co_return Result<>();
}

io::Task<Result<>> import_archive(Context& context, const VolumePlace& volume, const LocalFile& archive,
                                  PresentFiles present) {
  Transfer transfer(context);
  schema::VolumeImportReply reply;
  for (bool first = true; !reply.done(); first = false) {
    http::Query query = archive_query(volume);
    query.add("sha256", archive.digest);
    query.add("size", std::to_string(archive.size));
    query.add("offset", std::to_string(reply.received()));
    if (present == PresentFiles::kReplace) query.add("replace", "true");

    STEPPE_CO_TRY(std::string piece, read_range(archive.file, reply.received(), first ? 0 : kArchivePiece));
    if (!first && piece.empty() && reply.received() < archive.size)
      co_return Error(Code::kIo, "the archive became shorter while it was sent");
    STEPPE_CO_TRY_VOID(co_await transfer.ask("PUT", archive_route(volume), std::move(query), reply, std::move(piece)));

    if (first && reply.received() > 0)
      context.ui().line(std::format("Resumed: {} were there already", size_text(reply.received())));
    transfer.progress(reply.received() < archive.size ? "copying" : "unpacking", reply.received(), archive.size);
  }
  co_return Result<>();
}

io::Task<int> volume_export(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, kVolumeAndFile);
  const Result<> done = co_await export_volume(context, flags);
  co_return done.ok() ? 0 : fail(context, "exporting volume", done.error());
}

io::Task<int> volume_import(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, kVolumeAndFile);
  const Result<> done = co_await import_volume(context, flags);
  co_return done.ok() ? 0 : fail(context, "importing volume", done.error());
}

}  // namespace steppe::cli
