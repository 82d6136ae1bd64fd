#include "agent/client/standby/generation_files.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/schema/codec.h"
#include "agent/volumes/moment/manifest_file.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/upgrade/sha256.h"

namespace steppe::client::copy_files {
namespace {

constexpr const char* kRecordSuffix = ".json";
constexpr Bytes kMaxGenerationRecord = Bytes::mib(2);

Result<std::vector<std::string>> generation_entries(const kernel::Beneath& instance) {
  std::vector<std::string> paths;
  const auto entries = instance.list(kGenerations);
  if (!entries.ok() && entries.error().code() == Code::kNotFound) return paths;
  if (!entries.ok()) return entries.error();

  for (const kernel::DirectoryEntry& entry : *entries) paths.push_back(std::format("{}/{}", kGenerations, entry.name));
  return paths;
}

// A tree that cannot be read now must not be deleted for that.
bool has_its_tree(const kernel::Beneath& instance, const schema::Generation& generation) {
  const Result<kernel::Beneath> tree = instance.sub(generation_path(generation.moment().id()));
  if (!tree.ok()) return tree.error().code() != Code::kNotFound;
  const Result<schema::MomentManifest> manifest = volumes::read_manifest(*tree);
  return !manifest.ok() || manifest->id() == generation.moment().id();
}

}  // namespace

// Another node has chosen the id.
std::string generation_path(const std::string& moment_id) {
  return std::format("{}/{:.32}", kGenerations, hex(upgrade::sha256(as_bytes(moment_id))));
}

Result<Generations> read_generations(const kernel::Beneath& instance) {
  Generations found;
  STEPPE_TRY(const std::vector<std::string> paths, generation_entries(instance));
  for (const std::string& path : paths) {
    if (!path.ends_with(kRecordSuffix)) continue;
    STEPPE_TRY(const std::string text, instance.read(path, kMaxGenerationRecord));
    schema::Generation generation;
    if (schema::read_json(text, &generation).ok() && has_its_tree(instance, generation))
      found.push_back(std::move(generation));
  }

  std::ranges::stable_sort(found, {}, [](const schema::Generation& one) { return one.moment().taken_at(); });
  return found;
}

Result<> record_generation(const kernel::Beneath& instance, const schema::Generation& generation) {
  const std::string path = generation_path(generation.moment().id()) + kRecordSuffix;
  const std::string text = schema::write_json(generation) + "\n";
  if (instance.read(path, kMaxGenerationRecord).value_or("") == text) return {};

  STEPPE_TRY_VOID(instance.make_directories(kGenerations, 0700));
  return instance.write(path, as_bytes(text), 0600, kernel::Beneath::Sync::kYes);
}

Result<> keep_only(const kernel::Beneath& instance, const Generations& kept, const char* reuse_as) {
  std::set<std::string> wanted;
  for (const schema::Generation& generation : kept) {
    STEPPE_TRY_VOID(record_generation(instance, generation));
    const std::string path = generation_path(generation.moment().id());
    wanted.insert({path, path + kRecordSuffix});
  }

  STEPPE_TRY(const std::vector<std::string> paths, generation_entries(instance));
  for (const std::string& path : paths) {
    if (wanted.contains(path)) continue;
    STEPPE_TRY_VOID(instance.remove_tree(path + kRecordSuffix));
    STEPPE_TRY_VOID(bulk::sync_names(instance));

    const bool is_reused =
        reuse_as != nullptr && instance.sub(path).ok() && instance.move(path, instance, reuse_as).ok();
    if (!is_reused) STEPPE_TRY_VOID(instance.remove_tree(path));
  }
  return kept.empty() ? instance.remove_tree(kGenerations) : Result<>();
}

}  // namespace steppe::client::copy_files
