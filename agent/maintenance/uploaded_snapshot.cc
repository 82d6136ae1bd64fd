#include "agent/maintenance/uploaded_snapshot.h"

#include <fcntl.h>

#include <format>

#include "agent/cluster/enrollment/server_search.h"
#include "init/machine/restore_order.h"

namespace steppe::maintenance {

UploadedSnapshot::~UploadedSnapshot() { (void)memory_.remove_tree(machine::kRestoreSnapshot); }

io::Task<Result<>> UploadedSnapshot::copy_body(http::ResponseWriter& request) {
  STEPPE_CO_TRY(const kernel::Fd file, memory_.open(machine::kRestoreSnapshot, O_WRONLY | O_CREAT | O_TRUNC, 0600));

  for (uint64_t size = 0; size <= machine::kLargestRestore.count;) {
    STEPPE_CO_TRY(const std::string piece, co_await request.read_body());
    if (piece.empty()) co_return Result<>();

    STEPPE_CO_TRY_VOID(kernel::write_all(file, "the snapshot into memory", as_bytes(piece)));
    size += piece.size();
  }
  co_return Error(Code::kExhausted,
                  std::format("this page takes snapshots of up to {} MiB: use `steppe cluster restore` on a host",
                              machine::kLargestRestore.count >> 20U));
}

io::Task<Result<>> UploadedSnapshot::receive(http::ResponseWriter& request) {
  if (std::exchange(receiving_, true)) co_return Error(Code::kUnavailable, "another snapshot is being uploaded");

  complete_ = false;
  Result<> copied = co_await copy_body(request);
  receiving_ = false;
  complete_ = copied.ok();

  if (!complete_) (void)memory_.remove_tree(machine::kRestoreSnapshot);
  co_return copied;
}

io::Task<Result<std::string>> UploadedSnapshot::check(const schema::SetupRequest& request, Secret first_token,
                                                      enrollment::ServerApi& api) {
  if (!complete_) co_return Error(Code::kInvalid, std::format("upload the snapshot first: PUT {}", kSnapshotRoute));

  const enrollment::Applicant who{.name = request.name()};
  server_files::ServerFiles::RestoreOrder order{.snapshot = std::format("{}/{}", path_, machine::kRestoreSnapshot),
                                                .server = &who};
  order.admin_token = std::move(first_token);
  STEPPE_CO_TRY(order.recovery_keys,
                server_files::parse_recovery_keys(request.snapshot_key()).wrap("the cluster's recovery key"));

  const auto restore = co_await files_.prepare_restore(std::move(order));
  if (!restore.ok()) co_return restore.error().wrap("the snapshot cannot be restored");

  const schema::EnrollGrant& old = restore->old_cluster.grant();
  if (!old.has_authority()) co_return old.region();

  const std::string alive = co_await enrollment::find_living_cluster(loop_, api, old);
  if (alive.empty()) co_return old.region();
  co_return Error(Code::kExists, std::format("the snapshot's cluster still runs at {}: join it with a token", alive));
}

Result<> UploadedSnapshot::leave_order(const kernel::Beneath& place, const std::string& key,
                                       const Secret& first_token) const {
  constexpr auto kDurably = kernel::Beneath::Sync::kYes;
  if (&place != &memory_) {
    STEPPE_TRY(const std::string bytes, memory_.read(machine::kRestoreSnapshot, machine::kLargestRestore));
    STEPPE_TRY_VOID(place.write(machine::kRestoreSnapshot, as_bytes(bytes), 0600, kDurably));
  }
  return place.write(machine::kRestoreKey, as_bytes(machine::restore_key_header(first_token) + key), 0600, kDurably);
}

}  // namespace steppe::maintenance
