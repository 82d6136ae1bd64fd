#include "agent/cli/content/seed_upload.h"

#include "agent/lib/content_names/content_names.h"

namespace steppe::cli {
namespace {

// Returns whether it had to be sent. One pack at a time is on this computer's disk.
io::Task<Result<bool>> store_pack(Context& context, const http::Query& place, const seeds::LocalSeed& local,
                                  const std::string& digest) {
  schema::ContentCommitRequest names;
  names.set_artifact(seeds::kPackName);
  names.set_digest(digest);
  const Result<schema::ContentCommitReply> known = co_await commit_content(context, place, names);
  if (known.ok()) co_return false;

  STEPPE_CO_TRY(kernel::Fd file, temporary_file(context.environment()));
  STEPPE_CO_TRY_VOID(local.write_pack(digest, file));
  STEPPE_CO_TRY(LocalBlob blob, LocalBlob::of_file(std::move(file), seeds::kPackName));
  blob.digest = digest;
  STEPPE_CO_TRY_VOID(co_await store_blob(context, place, blob, names));
  co_return true;
}

}  // namespace

Result<SeedUpload> SeedUpload::of(seeds::LocalSeed local, const Environment& environment) {
  const std::string text = local.seed.text();
  if (text.size() > seeds::kMaxSeedText.count) return {Code::kExhausted, "the list of its files is too long"};

  STEPPE_TRY(kernel::Fd file, temporary_file(environment));
  STEPPE_TRY_VOID(kernel::write_all(file, "a temporary file", as_bytes(text)));
  STEPPE_TRY(LocalBlob list, LocalBlob::of_file(std::move(file), kSeedFileName));
  STEPPE_TRY_VOID(list.compute_digest());
  return SeedUpload{std::move(local), std::move(list)};
}

std::string SeedUpload::source() const { return content::ArtifactName{list.digest, kSeedFileName}.text(); }

io::Task<Result<uint64_t>> SeedUpload::send(Context& context, http::Query place,
                                            std::function<void(uint64_t done)> progress) const {
  schema::ContentCommitRequest names;
  names.set_artifact(kSeedFileName);
  uint64_t done = 0, reused = 0;
  for (const seeds::Pack& pack : local.seed.packs) {
    const bool is_new = local.new_packs.contains(pack.digest);
    if (is_new || stored_packs.contains(pack.digest)) names.add_references(pack.digest);
    if (!is_new) continue;

    STEPPE_CO_TRY(const bool was_sent, co_await store_pack(context, place, local, pack.digest));
    reused += was_sent ? 0 : pack.size;
    done += pack.size;
    if (progress) progress(done);
  }

  STEPPE_CO_TRY_VOID(co_await store_blob(context, place, list, names));
  co_return reused;
}

}  // namespace steppe::cli
