#include "agent/content/node/uploaded_artifacts.h"

#include "agent/fetch/artifact_plan.h"
#include "agent/lib/content_names/content_names.h"

namespace steppe::content {
namespace {

class UploadedArtifacts final : public client::ArtifactFetcher {
 public:
  UploadedArtifacts(std::unique_ptr<client::ArtifactFetcher> unpacker, client::ClusterContent& content)
      : unpacker_(std::move(unpacker)), content_(content) {}

  io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) override {
    if (!is_artifact_source(request.source))
      co_return co_await unpacker_->fetch(task_dir, std::move(request), deadline);

    // A checksum of the job's is that of the compressed archive.
    STEPPE_CO_TRY(const client::ArtifactPlan plan, client::ArtifactPlan::make(request));
    const bool is_compressed_tar =
        plan.archive == client::ArchiveKind::kTar && plan.compression != archive::Compression::kNone;
    client::ClusterContent::Wanted wanted{.space = request.space,
                                          .digest = plan.content,
                                          .takes_decompressed = is_compressed_tar && plan.checksum.empty()};

    Result<client::ClusterContent::File> file = co_await content_.fetch(std::move(wanted), {}, deadline);
    if (!file.ok()) co_return file.error().wrap("artifact " + plan.file_name);

    if (file->decompressed) request.options["archive"] = "tar";
    request.content = &file->fd;
    co_return co_await unpacker_->fetch(task_dir, std::move(request), deadline);
  }

 private:
  std::unique_ptr<client::ArtifactFetcher> unpacker_;
  client::ClusterContent& content_;
};

}  // namespace

std::unique_ptr<client::ArtifactFetcher> with_uploaded_artifacts(std::unique_ptr<client::ArtifactFetcher> unpacker,
                                                                 client::ClusterContent& content) {
  return std::make_unique<UploadedArtifacts>(std::move(unpacker), content);
}

}  // namespace steppe::content
