#include "agent/client/disk_transfer/disk_mirror.h"

#include <sys/stat.h>

#include <algorithm>
#include <ranges>

namespace steppe::client {

std::vector<std::string> kept_directories(const std::vector<std::string>& tasks) {
  std::vector<std::string> out{"alloc/data"};
  for (const std::string& task : tasks) out.push_back(task + "/local");
  return out;
}

Result<> DiskSourcePass::take(const kernel::Beneath& alloc, const std::string& alloc_path,
                              const schema::DiskMirrorStep& step, schema::DiskPieceReply& reply) {
  schema::DiskMirrorAnswer& answer = *reply.mutable_answer();
  if (step.verb() == schema::DiskMirrorStep::BEGIN) {
    source_.reset();
    id_ = step.pass_id();

    // A task may have replaced the directory by a link, which the mirror would follow.
    const Result<kernel::Beneath> directory = alloc.sub(step.directory());
    if (!directory.ok() && !volumes::was_replaced(directory.error())) return directory.error();
    answer.set_missing(!directory.ok());
    if (answer.missing()) return {};

    STEPPE_TRY(source_, volumes::MirrorSource::begin(alloc_path + "/" + step.directory(), volumes::Writers::kStopped));
    answer.set_disk_bytes(source_->listing().disk_bytes);
    answer.set_files(source_->listing().files.size());
    for (const std::string& path : source_->listing().left_out | std::views::take(kMaxFilesNamed))
      reply.add_entries()->set_path(path);
    return {};
  }

  if (!source_ || step.pass_id() != id_) return Error(Code::kUnavailable, "the copy was interrupted");
  const bool reads = step.verb() == schema::DiskMirrorStep::READ;
  STEPPE_TRY(*answer.mutable_batch(), reads ? source_->read(step.batch()) : source_->describe());
  if (!reads && answer.batch().last()) source_.reset();
  return {};
}

void drop_privileges(schema::MirrorBatch& described) {
  for (schema::MirroredFile& file : *described.mutable_files()) {
    file.set_mode(file.mode() & ~uint32_t{S_ISUID | S_ISGID});

    const auto is_capability = [](const auto& attribute) {
      return attribute.name().starts_with("security.capability");
    };
    auto& attributes = *file.mutable_attributes();
    attributes.erase(std::remove_if(attributes.begin(), attributes.end(), is_capability), attributes.end());
  }
}

std::vector<schema::MirrorBatch> split_into_requests(const schema::MirrorBatch& wanted) {
  constexpr size_t kLargestRequest = Bytes::kib(48).count;
  std::vector<schema::MirrorBatch> requests;
  for (const schema::MirrorBatch& piece : volumes::split_into_pieces(wanted)) {
    size_t size = kLargestRequest;
    for (const schema::MirroredFile& range : piece.files()) {
      if (size + range.ByteSizeLong() > kLargestRequest) {
        requests.emplace_back();
        size = 0;
      }
      *requests.back().add_files() = range;
      size += range.ByteSizeLong();
    }
  }
  return requests;
}

}  // namespace steppe::client
