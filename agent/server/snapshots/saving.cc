#include "agent/server/snapshots/saving.h"

#include <openssl/evp.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/sys/bulk/priority.h"
#include "init/upgrade/sha256.h"

namespace steppe::server {
namespace {

std::string snapshot_prefix(const std::string& cluster_id) {
  return std::format("steppe-{}-", cluster_id.substr(0, 8));
}

bool is_whole_snapshot(const std::string& name) { return glob_match("*T??????Z-*.snap", name); }

class Md5Sum {
 public:
  void add(std::string_view bytes) {
    works_ = works_ && EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1;
  }

  std::string finish_as_base64() {
    std::array<unsigned char, 16> digest{};
    works_ = works_ && EVP_DigestFinal_ex(context_.get(), digest.data(), nullptr) == 1;
    return works_ ? base64(std::as_bytes(std::span(digest))) : "";
  }

 private:
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
  bool works_ = context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_md5(), nullptr) == 1;
};

}  // namespace

http::BodySource pieces_on_pool(io::Loop& loop, const SnapshotContent& content) {
  return
      [&loop, next = content.from_start()] { return bulk::run(loop, [&next] { return Result<std::string>(next()); }); };
}

io::Task<Result<SnapshotStore::File>> describe_file(const SnapshotStore& store, std::string name,
                                                    http::BodySource content) {
  SnapshotStore::File file{std::move(name)};
  upgrade::Sha256 sum;
  Md5Sum md5;
  while (true) {
    STEPPE_CO_TRY(const std::string piece, co_await content());
    if (piece.empty()) break;
    sum.add(as_bytes(piece));
    if (store.wants_md5()) md5.add(piece);
    file.size += piece.size();
  }
  STEPPE_CO_TRY(const upgrade::Digest digest, sum.finish());
  file.sha256 = hex(digest);
  if (store.wants_md5()) file.md5 = md5.finish_as_base64();
  co_return file;
}

// The file is made twice, because S3 wants its size and digest first, and a copy would take memory or disk.
io::Task<Result<SnapshotStore::File>> save_verified(io::Loop& loop, SnapshotStore& store, SnapshotContent content) {
  std::string stamp = format_rfc3339(loop.wall()).substr(0, 19);
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  const std::string name = std::format("{}{}Z-{:010}.snap", snapshot_prefix(content.cluster_id), stamp, content.index);
  STEPPE_CO_TRY(const SnapshotStore::File file, co_await describe_file(store, name, pieces_on_pool(loop, content)));

  STEPPE_CO_TRY_VOID(co_await store.put(file, pieces_on_pool(loop, content)));
  const Result<std::string> stored = co_await store.read_back(file.name);
  if (stored.ok() && *stored == file.sha256) co_return file;

  (void)co_await store.remove(file.name);  // it would take the place of a good one
  if (!stored.ok()) co_return stored.error().wrap("read the snapshot back");
  co_return Error(Code::kCorrupt, "the snapshot that was read back differs from the one that was written");
}

io::Task<Result<size_t>> count_snapshots(SnapshotStore& store, std::string cluster_id) {
  STEPPE_CO_TRY(const std::vector<std::string> names, co_await store.list(snapshot_prefix(cluster_id)));
  co_return static_cast<size_t>(std::ranges::count_if(names, is_whole_snapshot));
}

io::Task<Result<>> remove_old_snapshots(SnapshotStore& store, std::string cluster_id, std::string latest,
                                        size_t retain) {
  STEPPE_CO_TRY(std::vector<std::string> names, co_await store.list(snapshot_prefix(cluster_id)));
  std::erase(names, latest);
  std::ranges::sort(names, std::greater());

  size_t seen = 1;
  for (const std::string& name : names) {
    const bool whole = is_whole_snapshot(name);
    if (whole) ++seen;
    if (whole ? seen > retain : name.ends_with(".snap.part")) STEPPE_CO_TRY_VOID(co_await store.remove(name));
  }
  co_return Result<>();
}

}  // namespace steppe::server
