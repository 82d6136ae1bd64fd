// UserMethods' limits on unfinished uploads. One that is abandoned stays for its client to go on with, until another
// needs its share of the quota, the disk or the number of uploads.
#include <format>

#include "agent/content/store/user_methods.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/tenancy/quota_rules.h"
#include "init/base/text.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

using Unfinished = ServerFiles::Unfinished;

uint64_t bytes_of(const std::vector<Unfinished>& uploads) {
  uint64_t bytes = 0;
  for (const Unfinished& one : uploads) bytes += one.size;
  return bytes;
}

std::vector<Unfinished> abandoned_among(std::vector<Unfinished> uploads, WallTime now) {
  std::erase_if(uploads, [now](const Unfinished& one) { return now - one.written < ServerFiles::kAbandonedAfter; });
  return uploads;
}

}  // namespace

io::Task<std::vector<Unfinished>> UserMethods::uploads_beside(ServerFiles::Upload own,
                                                              std::vector<std::string> owners) {
  std::vector<Unfinished> all = co_await io::run_blocking(core_.loop, [&] { return parts_.files.unfinished(owners); });
  std::erase_if(all, [&](const Unfinished& one) { return one.upload == own; });
  co_return all;
}

io::Task<void> UserMethods::drop_upload(ServerFiles::Upload upload) {
  (void)co_await bulk::run(core_.loop, [&] { return parts_.files.cancel(upload), true; });
}

io::Task<void> UserMethods::free_a_place(ServerFiles::Upload upload) {
  const std::vector<std::string> owners{upload.owner};
  const std::vector<Unfinished> others = co_await uploads_beside(upload, owners);
  const std::vector<Unfinished> abandoned = abandoned_among(others, core_.loop.wall());
  if (others.size() >= ServerFiles::kMaxUploadsOfOwner && !abandoned.empty()) co_await drop_upload(abandoned[0].upload);
}

UserMethods::Done UserMethods::free_quota(ServerFiles::Upload upload, uint64_t size) {
  STEPPE_CO_TRY_VOID(check_quota(upload.owner, size));
  const std::vector<std::string> owners{upload.owner};
  const std::vector<Unfinished> others = co_await uploads_beside(upload, owners);
  const std::vector<Unfinished> abandoned = abandoned_among(others, core_.loop.wall());

  uint64_t needed = size + bytes_of(others);
  if (const auto fits = check_quota(upload.owner, needed - bytes_of(abandoned)); !fits.ok()) {
    co_return endpoint::Failure(
        507, Code::kExhausted,
        std::format(
            "{}, with the unfinished uploads that `steppe content list` shows. They give way after {} without a write",
            fits.error().message(), format_duration(ServerFiles::kAbandonedAfter)));
  }

  for (const Unfinished& one : abandoned) {
    if (check_quota(upload.owner, needed).ok()) break;
    co_await drop_upload(one.upload);
    needed -= one.size;
  }
  co_return endpoint::Outcome<>();
}

UserMethods::Done UserMethods::free_disk(ServerFiles::Upload upload, uint64_t bytes) {
  endpoint::Outcome<> made = co_await parts_.copies.make_room(bytes, Copies::For::kPush);
  if (made.ok()) co_return made;

  std::vector<std::string> owners = server::namespace_names(core_.store.snapshot());
  owners.emplace_back();  // The files that nodes offer have no owner.
  const std::vector<Unfinished> others = co_await uploads_beside(upload, std::move(owners));
  const std::vector<Unfinished> abandoned = abandoned_among(others, core_.loop.wall());
  STEPPE_CO_TRY(const uint64_t room, co_await io::run_blocking(core_.loop, [this] { return parts_.files.room(); }));
  if (room + bytes_of(abandoned) < bytes) co_return made;

  for (const Unfinished& one : abandoned) {
    co_await drop_upload(one.upload);
    made = co_await parts_.copies.make_room(bytes, Copies::For::kPush);
    if (made.ok()) break;
  }
  co_return made;
}

UserMethods::Done UserMethods::admit_upload(ServerFiles::Upload upload, uint64_t size, uint64_t arrived) {
  if (size > kMaxFile.count)
    co_return endpoint::too_large(std::format("a layer or an artifact may have {} GiB at most", kMaxFile.count >> 30));

  if (!server::quota_name_of(core_.store.snapshot(), upload.owner).empty())
    STEPPE_CO_TRY_VOID(co_await free_quota(upload, size));
  co_return co_await free_disk(std::move(upload), size - std::min(size, arrived));
}

}  // namespace steppe::content
