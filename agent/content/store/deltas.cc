#include "agent/content/store/deltas.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::content {
namespace {

constexpr int kMaxBases = 64;
// Both forms must fit into zstd's largest window.
constexpr Bytes kMaxForm{images::Store::kMaxImage};

schema::ImageReadRequest piece_of_delta(const Form& target, uint64_t offset, uint64_t most) {
  schema::ImageReadRequest request;
  request.set_digest(digits_of(target.digest));
  request.set_offset(offset);
  request.set_most(std::min<uint64_t>(most, kPieceBytes));
  return request;
}

}  // namespace

std::optional<schema::ContentBlob> choose_base(const state::Snapshot& snapshot, const schema::ContentBlob& target,
                                               const schema::ContentReadRequest& request) {
  const auto distance = [&](const schema::ContentBlob& base) {
    return std::max(base.size(), target.size()) - std::min(base.size(), target.size());
  };

  std::optional<schema::ContentBlob> best;
  for (int i = 0; i < std::min(request.bases_size(), kMaxBases); ++i) {
    if (!is_digest(request.bases(i)) || request.bases(i) == target.digest()) continue;
    auto base = find_blob(snapshot, target.namespace_(), request.repository(), request.bases(i));
    if (!base || base->missing() || base->size() == 0) continue;
    if (request.repository().empty() && base->artifact() != target.artifact()) continue;
    if (!best || distance(*base) < distance(*best)) best = std::move(base);
  }
  return best;
}

Deltas::Deltas(ServerFiles& files)
    : files_(files),
      staged_(files.directory() + "/forms", images::Store::Keeps::kWhole),
      cache_(staged_, files.directory() + "/deltas") {}

endpoint::Outcome<Form> Deltas::stage(const schema::ContentBlob& blob, bool decompress) {
  STEPPE_TRY(const std::string path, files_.store().find(digits_of(blob.digest())));
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(const kernel::Beneath directory, images::open_directory(staged_.directory()));
  STEPPE_TRY(const bool compressed, is_compressed(file));

  if (!decompress || !compressed) {
    if (blob.size() > kMaxForm.count) return Error(Code::kExhausted, "the file is too large for a delta");
    if (::linkat(AT_FDCWD, path.c_str(), directory.fd(), digits_of(blob.digest()).c_str(), 0) != 0 && errno != EEXIST)
      return Error::from_errno(errno, "link " + path);
    return Form{blob.digest(), blob.size()};
  }

  // The delta needs as much room again.
  STEPPE_TRY(const uint64_t room, files_.room());
  STEPPE_TRY(const kernel::Fd into, directory.open("next", O_WRONLY | O_CREAT | O_TRUNC, 0600));
  STEPPE_TRY(Form form, write_decompressed(file, into, std::min(kMaxForm, Bytes{room / 2})));
  STEPPE_TRY_VOID(directory.move("next", directory, digits_of(form.digest)));
  return form;
}

endpoint::Outcome<Deltas::Forms> Deltas::make(const schema::ContentBlob& base, const schema::ContentBlob& target,
                                              bool decompress) {
  const auto stage_and_make = [&]() -> endpoint::Outcome<Forms> {
    Forms forms;
    STEPPE_TRY(forms.first, stage(base, decompress));
    STEPPE_TRY(forms.second, stage(target, decompress));
    STEPPE_TRY_VOID(cache_.read(digits_of(forms.first.digest), piece_of_delta(forms.second, 0, 0)));
    return forms;
  };
  const endpoint::Outcome<Forms> forms = stage_and_make();

  if (const auto parent = kernel::Beneath::at(files_.directory()); parent.ok()) (void)parent->remove_tree("forms");
  return forms;
}

endpoint::Outcome<> Deltas::read(const schema::ContentBlob& base, const schema::ContentBlob& target,
                                 const schema::ContentReadRequest& request, schema::ContentReadReply& reply) {
  const std::string key = std::format("{} {} {}", base.digest(), target.digest(), request.decompressed());
  std::unique_lock lock(mutex_);
  if (!made_.contains(key)) {
    lock.unlock();
    const std::unique_lock making(making_, std::try_to_lock);
    reply.set_preparing(!making);
    if (!making) return {};

    const endpoint::Outcome<Forms> forms = make(base, target, request.decompressed());
    if (!forms.ok() && forms.error().http_status() == 404) return forms.error();  // This server may get them later.
    lock.lock();
    if (made_.size() >= images::DeltaCache::kMostDeltas) made_.clear();
    made_[key] = forms.ok() ? std::optional(*forms) : std::nullopt;
  }
  const std::optional<Forms> forms = made_[key];
  lock.unlock();
  if (!forms) return {};

  auto piece =
      cache_.read(digits_of(forms->first.digest), piece_of_delta(forms->second, request.offset(), request.most()));
  if (!piece.ok()) {  // The cache has dropped it for newer ones.
    lock.lock();
    made_.erase(key);
  }
  reply.set_preparing(!piece.ok() || piece->preparing());
  if (!piece.ok() || !piece->has_delta() || piece->delta().size() > target.size() - target.size() / 10) return {};

  schema::ContentDelta& delta = *reply.mutable_delta();
  delta.set_base(base.digest());
  delta.set_decompress_base(forms->first.digest != base.digest());
  delta.set_digest("sha256:" + piece->delta().digest());
  delta.set_size(piece->delta().size());
  delta.set_result_digest(forms->second.digest);
  delta.set_result_size(forms->second.size);
  reply.set_data(std::move(*piece->mutable_data()));
  return {};
}

}  // namespace steppe::content
