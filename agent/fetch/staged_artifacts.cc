#include "agent/fetch/staged_artifacts.h"

#include <fcntl.h>
#include <unistd.h>

#include <format>

#include "agent/fetch/artifact_child.h"
#include "agent/lib/sigv4/signer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client {
namespace {

constexpr const char* kStagedDirectory = ".staged";

// Descends only into directories that both sides have, and follows no link.
Result<> merge_staged(const kernel::Beneath& from, const kernel::Beneath& to) {
  std::vector<std::string> shared{"."};
  while (!shared.empty()) {
    const std::string directory = std::move(shared.back());
    shared.pop_back();

    STEPPE_TRY(const auto entries, from.list(directory));
    for (const kernel::DirectoryEntry& entry : entries) {
      const std::string path = directory + "/" + entry.name;
      const auto there = to.stat(path);
      if (there.ok() && there->type == kernel::FileType::kDirectory) {
        shared.push_back(path);
        continue;
      }

      if (there.ok() && entry.type != kernel::FileType::kDirectory) STEPPE_TRY_VOID(to.remove_tree(path));
      STEPPE_TRY_VOID(from.move(path, to, path));
    }
  }
  return {};
}

}  // namespace

StagedArtifacts::StagedArtifacts(std::string alloc_root, const std::string& alloc_id, uint64_t next_version)
    : alloc_root_(std::move(alloc_root)), name_(std::format("{}.{}", alloc_id, next_version)) {}

std::string StagedArtifacts::instance_key(const std::string& space, const std::string& alloc_name,
                                          uint64_t job_create_index) {
  return sigv4::sha256_hex(std::format("{}/{}/{}", job_create_index, space, alloc_name));
}

std::string StagedArtifacts::path_of(const std::string& task, const ArtifactFetcher::Request& request) const {
  return std::format("{}/{}/{}", kStagedDirectory, name_,
                     sigv4::sha256_hex(task + '\0' + ArtifactOrder{request}.encode()));
}

io::Task<Result<>> StagedArtifacts::fetch(io::Loop& loop, ArtifactFetcher& fetcher, std::string task,
                                          ArtifactFetcher::Request request, io::Deadline deadline) const {
  const std::string whole = path_of(task, request), part = whole + ".part";
  STEPPE_CO_TRY(const kernel::Beneath root, kernel::Beneath::at(alloc_root_));
  if (root.stat(whole).ok()) co_return Result<>();

  const auto begin = [&]() -> Result<kernel::Beneath> {
    STEPPE_TRY_VOID(root.remove_tree(part));
    STEPPE_TRY_VOID(root.make_directories(part, 0700));
    return root.sub(part);
  };
  STEPPE_CO_TRY(const kernel::Beneath directory, co_await io::run_blocking(loop, begin));
  const Result<> fetched = co_await fetcher.fetch_file(directory, std::move(request), std::move(deadline));

  const auto finish = [&]() -> Result<> {
    if (!fetched.ok()) return root.remove_tree(part);
    STEPPE_TRY_VOID(bulk::sync_tree(directory));
    STEPPE_TRY_VOID(root.move(part, root, whole));
    return bulk::sync_names(root);
  };
  const Result<> finished = co_await bulk::run(loop, finish);
  co_return fetched.ok() ? finished : fetched;
}

Result<> StagedArtifacts::take(const std::string& task, const ArtifactFetcher::Request& request,
                               const kernel::Beneath& task_dir) const {
  // It loses its name first, so that a half that is left after a crash is not taken for the whole.
  const std::string whole = path_of(task, request), taken = whole + ".taken";
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(alloc_root_));
  STEPPE_TRY_VOID(root.move(whole, root, taken));

  STEPPE_TRY(const kernel::Beneath staged, root.sub(taken));
  STEPPE_TRY_VOID(merge_staged(staged, task_dir));
  return root.remove_tree(taken);
}

Result<> StagedArtifacts::sweep(const std::string& alloc_root, const std::set<std::string>& wanted) {
  const auto all = kernel::Beneath::at(alloc_root + "/" + kStagedDirectory);
  if (!all.ok()) return {};

  STEPPE_TRY(const auto entries, all->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!wanted.contains(entry.name)) STEPPE_TRY_VOID(all->remove_tree(entry.name));
  }
  return {};
}

}  // namespace steppe::client
