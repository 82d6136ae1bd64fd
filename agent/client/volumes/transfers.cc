#include "agent/client/volumes/transfers.h"

#include <bit>
#include <cerrno>
#include <format>

#include "agent/client/volumes/data_paths.h"
#include "agent/client/volumes/host_tools.h"
#include "agent/client/volumes/replaced_files.h"
#include "agent/model/group_data.h"
#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/replacement.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/path_file.h"
#include "init/sys/bulk/priority.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

constexpr Duration kListingLifetime = std::chrono::minutes(1), kUploadLifetime = std::chrono::hours(24);
constexpr Duration kUnpackPatience = std::chrono::seconds(2);
constexpr Bytes kLongestRead = Bytes::mib(1), kLongestDigest = Bytes::mib(64);

// A host volume's key is its name. That of other data has three parts, with a zero byte between them.
struct TransferKey {
  std::string kind, space, name;

  static TransferKey of(const std::string& text) {
    const std::vector<std::string_view> parts = split(text, '\0');
    if (parts.size() != 3) return {model::kHostVolume, "", text};
    return {std::string(parts[0]), std::string(parts[1]), std::string(parts[2])};
  }

  std::string text() const {
    if (kind.empty() || kind == model::kHostVolume) return name;
    return kind + '\0' + (kind == model::kNamedVolume ? space : "") + '\0' + name;
  }
};

std::string transfer_key(const schema::VolumeExportRequest& request) {
  return TransferKey{request.kind(), request.query().namespace_(), request.name()}.text();
}

std::string transfer_key(const schema::VolumeImportRequest& request) {
  return TransferKey{request.kind(), request.write().namespace_(), request.name()}.text();
}

// A volume of the agent's configuration may have any name, and a path is too long for a file's.
std::string transfer_file_name(const std::string& key) {
  return key.contains('\0') ? hex(upgrade::sha256(as_bytes(key))) : url_base64(as_bytes(key));
}

// (blocks)
Result<kernel::Beneath> open_for_import(const std::string& path, const schema::VolumeImportRequest& request) {
  STEPPE_TRY(kernel::Beneath volume, kernel::Beneath::at(path));
  if (volume.stat(volumes::kStaging).ok())
    return Error(Code::kExists, std::format("the volume holds {} of an earlier import: remove it", volumes::kStaging));
  if (request.replace()) return volume;

  STEPPE_TRY(const bool has_data, volumes::has_volume_data(volume));
  if (has_data) return Error(Code::kExists, "the volume is not empty, and the import may not replace its files");
  return volume;
}

}  // namespace

Result<std::string> VolumeTransfers::path_of(const std::string& name) const {
  if (const TransferKey key = TransferKey::of(name); key.kind != model::kHostVolume) {
    schema::HomeData data;
    data.set_kind(key.kind);
    data.set_name(key.name);
    return data_path(node_, key.space, data);
  }

  const auto& offered = node_.client->context.node->host_volumes();
  if (const auto found = offered.find(name); found != offered.end()) return found->second.path();
  return Error(Code::kUnavailable, std::format("volume {} is not available on the node", name));
}

std::function<Result<std::string>()> VolumeTransfers::real_path_of(const std::string& name) const {
  Result<std::string> path = path_of(name);
  if (!path.ok() || TransferKey::of(name).kind != model::kHostPath) return [path] { return path; };
  return [settings = node_.settings, path] { return resolve_host_path(settings, *path); };
}

Result<> VolumeTransfers::check_free(const std::string& name) const {
  const auto found = imports_.find(name);
  if (found == imports_.end() || found->second.result) return {};
  return {Code::kUnavailable, "an archive is being imported into it"};
}

std::vector<VolumeHold> VolumeTransfers::holds() const {
  std::vector<VolumeHold> holds;
  for (const auto& [name, unused] : imports_) {
    const Result<> free = check_free(name);
    const Result<std::string> path = path_of(name);
    if (!free.ok() && path.ok())
      holds.push_back({TransferKey::of(name).name, *path, free.error().message(), PathUse::Reach::kAlsoAbove});
  }
  return holds;
}

Result<> VolumeTransfers::check_no_import(const std::string& path) const {
  for (const VolumeHold& hold : holds()) {
    if (uses_.overlap(path, hold.path)) return {Code::kUnavailable, std::format("volume {}: {}", hold.name, hold.why)};
  }
  return {};
}

Result<> VolumeTransfers::check_replaceable(const std::string& path) const {
  STEPPE_TRY_VOID(check_no_import(path));
  STEPPE_TRY_VOID(copies_.check_not_held(path));
  return uses_.check_unused(path, PathUse::Reach::kAlsoAbove);
}

io::Task<void> VolumeTransfers::recover() {
  const auto names = co_await io::run_blocking(node_.loop, [this] { return read_records(records_dir()); });
  if (!names.ok()) node_.logger.error("unfinished imports into volumes cannot be read", {{"error", names.error()}});

  for (const std::string& name : names.value_or(std::vector<std::string>())) {
    imports_[name] = {};
    node_.client->spawn(settle(name, {}));
  }
}

io::Task<void> VolumeTransfers::run(std::stop_token stop) {
  while ((co_await io::sleep_for(node_.loop, kListingLifetime, stop)).ok()) {
    used_.reset();
    std::erase_if(listings_,
                  [&](const auto& entry) { return node_.loop.now() - entry.second.used > kListingLifetime; });

    auto sweep = std::bind_front(volumes::discard_uploads_before, uploads_dir(), node_.loop.wall() + -kUploadLifetime);
    const Result<bool> left = co_await on_volume_disk(node_.loop, std::move(sweep), stop);
    auto sweep_replaced = std::bind_front(&ReplacedFiles::sweep, ReplacedFiles{node_.loop, node_.settings.volumes_dir});
    const Result<bool> kept = co_await on_volume_disk(node_.loop, std::move(sweep_replaced), stop);
    if (!left.value_or(false) && !kept.value_or(false) && listings_.empty()) (void)co_await used_.wait({.stop = stop});
  }
}

io::Task<void> VolumeTransfers::discard_upload(std::string name, std::stop_token stop) {
  const volumes::Upload upload{uploads_dir(), transfer_file_name(name)};
  (void)co_await on_volume_disk(node_.loop, [upload] { return upload.discard(); }, std::move(stop));  // or run() does
}

io::Task<Result<VolumeTransfers::Archive>> VolumeTransfers::archive_of(std::string name, std::string version,
                                                                       std::stop_token stop) {
  STEPPE_CO_TRY_VOID(path_of(name));
  if (!listings_.contains(name) || listings_[name].archive->version() != version) {
    listings_.erase(name);
    auto scan = [real_path = real_path_of(name), key = TransferKey::of(name)]() -> Result<volumes::TreeArchive> {
      STEPPE_TRY(const std::string path, real_path());
      if (io::kind_of_path(path) == io::PathKind::kMissing)
        return Error(Code::kNotFound, std::format("the node has no {} {}", key.kind, key.name));
      return volumes::TreeArchive::scan(path, volumes::Holes::kSkipped);
    };
    STEPPE_CO_TRY(auto scanned, co_await on_volume_disk(node_.loop, std::move(scan), stop));
    listings_[name].archive = std::make_shared<volumes::TreeArchive>(std::move(scanned));
  }

  Listing& listing = listings_[name];
  listing.used = node_.loop.now();
  used_.set();
  if (!version.empty() && listing.archive->version() != version) co_return volumes::volume_changed();
  co_return listing.archive;
}

io::Task<Result<>> VolumeTransfers::read(const schema::VolumeExportRequest& request, schema::VolumeExportReply& reply,
                                         io::Deadline deadline) {
  if (Bytes{request.length()} > (request.digest() ? kLongestDigest : kLongestRead))
    co_return Error(Code::kInvalid, "length is at most 1 MiB, or 64 MiB for a digest");

  const std::string name = transfer_key(request);
  STEPPE_CO_TRY(const auto turn, co_await turns_.take(name, deadline));
  STEPPE_CO_TRY_VOID(check_free(name));

  STEPPE_CO_TRY(const Archive archive, co_await archive_of(name, request.version(), deadline.stop));
  if (request.offset() > archive->size()) co_return Error(Code::kInvalid, "offset is beyond the archive's end");
  reply.set_version(archive->version());
  reply.set_size(archive->size());

  // The last range vouches for the whole archive being of one moment. A few earlier ones find a writer sooner.
  auto work = [archive, request]() -> Result<std::string> {
    auto answer = request.digest() ? archive->sha256(request.offset(), request.length())
                                   : archive->read(request.offset(), request.length());
    const bool last = request.offset() + request.length() >= archive->size();
    if (last || (request.digest() && std::has_single_bit(request.offset())))
      STEPPE_TRY_VOID(archive->check_unchanged());
    return answer;
  };
  std::string& into = request.digest() ? *reply.mutable_sha256() : *reply.mutable_data();
  STEPPE_CO_TRY(into, co_await on_volume_disk(node_.loop, std::move(work), deadline.stop));
  co_return Result<>();
}

// Returns how much has arrived, and begins to unpack when that is all.
io::Task<Result<uint64_t>> VolumeTransfers::receive(const schema::VolumeImportRequest& request, std::stop_token stop) {
  const std::string name = transfer_key(request);
  STEPPE_CO_TRY_VOID(check_free(name));
  STEPPE_CO_TRY(const std::string path, path_of(name));
  if (request.offset() == 0) STEPPE_CO_TRY_VOID(check_replaceable(path));
  imports_.erase(name);
  used_.set();

  const volumes::Upload upload{uploads_dir(), transfer_file_name(name), request.sha256(), request.size()};
  auto append = [upload, request, real_path = real_path_of(name), settings = node_.settings]() -> Result<uint64_t> {
    STEPPE_TRY(const std::string real, real_path());
    if (request.offset() == 0) STEPPE_TRY_VOID(make_data_directory(settings, request.kind(), real));
    STEPPE_TRY_VOID(open_for_import(real, request));
    STEPPE_TRY_VOID(private_directory(settings.volumes_dir));
    STEPPE_TRY_VOID(private_directory(upload.directory));
    return upload.append(request.offset(), request.data());
  };
  STEPPE_CO_TRY(const uint64_t received, co_await on_volume_disk(node_.loop, std::move(append), stop));
  if (received < request.size()) co_return received;

  co_await uses_.resolve_links({path}, stop);
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the import was interrupted");
  STEPPE_CO_TRY_VOID(check_replaceable(path));
  imports_[name] = {request.sha256()};
  node_.client->spawn(unpack(request, upload));
  co_return received;
}

io::Task<Result<>> VolumeTransfers::write(const schema::VolumeImportRequest& request, schema::VolumeImportReply& reply,
                                          io::Deadline deadline) {
  if (or_default(unhex(request.sha256())).size() != 32) co_return Error(Code::kInvalid, "sha256 must be 64 hex digits");
  const std::string name = transfer_key(request);
  STEPPE_CO_TRY(const auto turn, co_await turns_.take(name, deadline));

  // A result is only for a caller who was waiting for it: tasks may have changed the volume since.
  const auto known = imports_.find(name);
  const bool awaited = known != imports_.end() && known->second.id == request.sha256() &&
                       (!known->second.result || request.offset() > 0);
  reply.set_received(request.size());
  if (!awaited) {
    STEPPE_CO_TRY(const uint64_t received, co_await receive(request, deadline.stop));
    reply.set_received(received);
    if (received < request.size()) co_return Result<>();
  }

  if (!imports_.at(name).result)
    (void)co_await ended_.wait(io::Deadline::in(node_.loop, kUnpackPatience, deadline.stop));
  reply.set_done(imports_.at(name).result.has_value());
  co_return imports_.at(name).result.value_or(Result<>());
}

io::Task<void> VolumeTransfers::unpack(schema::VolumeImportRequest request, volumes::Upload upload) {
  const std::string name = transfer_key(request);
  auto stage = [request, upload, name, real_path = real_path_of(name), records = records_dir()]() -> Result<> {
    STEPPE_TRY_VOID(upload.verify());
    STEPPE_TRY(const std::string path, real_path());
    STEPPE_TRY(const kernel::Beneath volume, open_for_import(path, request));
    STEPPE_TRY_VOID(write_record(records, upload.volume, name));

    Result<> done = upload.stage_in(volume);
    if (done.ok() || done.error().sys_errno() != ENOSPC) return done;
    return std::move(done).wrap("the volume needs room for its old files and the new ones");
  };

  const std::stop_token stop = node_.client->stop;
  io::HangGuard guard(node_.loop);
  Result<> staged = co_await guard.run(bulk::at_low_priority(std::move(stage)), {.stop = stop});
  if (stop.stop_requested()) co_return;

  co_await discard_upload(name, stop);
  co_await settle(name, std::move(staged));
}

// The volume stays held until this has worked, because a task must not see a part of its files.
io::Task<void> VolumeTransfers::settle(std::string name, Result<> result) {
  const std::stop_token stop = node_.client->stop;
  io::HangGuard guard(node_.loop);
  io::Backoff backoff(node_.loop, node_.client->context.rng, {std::chrono::milliseconds(200), kListingLifetime});
  const ReplacedFiles replaced{node_.loop, node_.settings.volumes_dir};
  schema::HomeData data;
  data.set_kind(TransferKey::of(name).kind);
  data.set_name(TransferKey::of(name).name);

  while (!stop.stop_requested()) {
    auto work = [real_path = real_path_of(name), records = records_dir(), record = transfer_file_name(name), replaced,
                 data]() -> Result<std::string> {
      STEPPE_TRY(const std::string path, real_path());
      STEPPE_TRY(const kernel::Beneath volume, kernel::Beneath::at(path));
      STEPPE_TRY(std::string note, replaced.settle(volume, data));
      STEPPE_TRY_VOID(remove_record(records, record));
      return note;
    };
    const Result<std::string> settled = co_await guard.run(std::move(work), {.stop = stop});
    if (settled.ok()) {
      if (!settled->empty()) node_.logger.info("an import has replaced files", {{"note", *settled}});
      used_.set();
      imports_[name].result = std::move(result);
      ended_.pulse();
      co_return;
    }

    if (backoff.worth_logging())
      node_.logger.error("an import into a volume cannot be finished",
                         {{"volume", TransferKey::of(name).name}, {"error", settled.error()}});
    (void)co_await backoff.wait(stop);
  }
}

}  // namespace steppe::client
