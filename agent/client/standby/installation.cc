#include "agent/client/standby/installation.h"

#include <filesystem>
#include <format>

#include "agent/client/standby/stored_copy.h"
#include "agent/schema/codec.h"
#include "agent/volumes/archive/replacement.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/tree_clone.h"
#include "init/base/text.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::client::copy_files {
namespace {

using kernel::Beneath;

constexpr const char* kInstallationFile = "installation.json";
constexpr const char* kFormerInstallationFile = "installation";  // An earlier release wrote "begun ID" or "done ID".

Result<> write_installation(const Beneath& tree, const schema::CopyInstallation& record) {
  const std::string text = schema::write_json(record) + "\n";
  return tree.write(kInstallationFile, as_bytes(text), 0600, Beneath::Sync::kYes);
}

// No link is followed, since a task may own a directory above the path.
Result<Beneath> make_volume_directory(const std::string& path) {
  STEPPE_TRY(const Beneath root, Beneath::at("/"));
  const std::string below = std::filesystem::path(path).relative_path();
  STEPPE_TRY_VOID(root.make_directories(below, 0755));
  return root.sub(below);
}

Result<Beneath> open_target(const schema::HomeData& place) {
  STEPPE_TRY(const Beneath root, Beneath::at("/"));
  Result<Beneath> volume = root.sub(std::filesystem::path(place.path()).relative_path().string());
  if (volume.ok() && volume->stat(".").value_or(kernel::FileInfo()).inode == place.inode()) return volume;
  return Error(Code::kUnavailable, std::format("{} is missing, or is another directory now", place.path()));
}

Result<> check_all_empty(const std::vector<schema::HomeData>& places) {
  for (const schema::HomeData& place : places) {
    const Result<Beneath> present = Beneath::at(place.path());
    if (!present.ok() && present.error().code() == Code::kNotFound) continue;
    if (!present.ok()) return present.error();

    STEPPE_TRY(const bool has_files, volumes::has_volume_data(*present));
    if (!has_files) continue;
    return {Code::kExists,
            std::format("it has files in {} already, and may not replace them", volumes::volume_title(place))};
  }
  return {};
}

// The copy of a volume includes the volumes inside it.
Result<bool> comes_with_another(const Installation& installation, size_t index) {
  const auto former_path = [&](size_t at) {
    return std::filesystem::path(installation.copy.manifest.volumes(static_cast<int>(at)).data().path());
  };
  const std::string& path = installation.places[index].path();
  for (size_t other = 0; other < installation.places.size(); ++other) {
    const std::string& outer = installation.places[other].path();
    if (!kernel::path_lies_in(path, outer) || (path == outer && other >= index)) continue;

    if (former_path(index).lexically_relative(former_path(other)) ==
        std::filesystem::path(path).lexically_relative(outer))
      return true;
    return Error(Code::kInvalid, std::format("{} lies in {} here, but did not where it was copied", path, outer));
  }
  return false;
}

std::string left_out_note(const schema::LeftOutVolume& part) {
  const std::string title = volumes::volume_title(part.data());
  if (part.copied_at() == 0) return std::format("The copy lacks {}: {}", title, part.error());
  return std::format("The files of {} are older than the others, from {}: {}", title,
                     format_rfc3339(WallTime{part.copied_at() / std::nano::den * std::nano::den}), part.error());
}

Result<schema::CopyInstallation> plan_installation(const Beneath& tree, const Installation& installation) {
  const Copy& copy = installation.copy;
  schema::CopyInstallation record;
  record.set_id(installation.id);
  *record.mutable_moment() = copy.manifest;
  record.set_renames(tree.stat(copy.trees.front() + "/" + kRestoredFile).ok());
  for (const schema::LeftOutVolume& part : copy.manifest.left_out()) record.add_notes(left_out_note(part));

  for (size_t index = 0; index < installation.places.size(); ++index) {
    STEPPE_TRY(const bool is_included, comes_with_another(installation, index));
    if (is_included) continue;

    // The record must not name a directory that a power cut takes back.
    STEPPE_TRY(const Beneath volume, make_volume_directory(installation.places[index].path()));
    STEPPE_TRY_VOID(volumes::settle_replacement(volume));
    STEPPE_TRY_VOID(bulk::sync_names(volume));
    STEPPE_TRY(const kernel::FileInfo top, volume.stat("."));

    schema::MomentVolume& target = *record.add_targets();
    *target.mutable_data() = installation.places[index];
    target.mutable_data()->set_inode(top.inode);
    target.set_directory(copy.trees[index] + "/" + copy.manifest.volumes(static_cast<int>(index)).directory());
  }
  return record;
}

Result<> stage_targets(const Clock& clock, const Beneath& tree, const schema::CopyInstallation& record,
                       const std::stop_token& stop) {
  for (const schema::MomentVolume& target : record.targets()) {
    STEPPE_TRY(const Beneath volume, open_target(target.data()));
    const auto fill = [&](const Beneath& into) -> Result<> {
      if (record.renames() && tree.move(target.directory(), volume, volumes::unpacking_path()).ok()) return {};

      STEPPE_TRY(const Beneath source, tree.sub(target.directory()));
      STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(volume));
      volumes::TreeClone clone(clock);
      STEPPE_TRY_VOID(clone.update(source, into, volumes::Writers::kStopped, stoppable_limits(reserve, stop)));
      return {};
    };
    STEPPE_TRY_VOID(volumes::prepare_replacement(volume, fill).wrap(volumes::volume_title(target.data())));
  }
  return {};
}

Result<> undo_installation(const Beneath& tree, const schema::CopyInstallation& record) {
  for (const schema::MomentVolume& target : record.targets()) {
    STEPPE_TRY(const Beneath volume, open_target(target.data()));
    if (record.renames() && !tree.stat(target.directory()).ok())
      (void)volume.move(volumes::unpacking_path(), tree, target.directory());  // The backup can be fetched again.
    STEPPE_TRY_VOID(volumes::settle_replacement(volume));
  }

  STEPPE_TRY_VOID(tree.remove_tree(kInstallationFile));
  return bulk::sync_names(tree);
}

Result<> finish_installation(const Beneath& tree, schema::CopyInstallation& record, const ReplacedFiles& replaced) {
  for (const schema::MomentVolume& target : record.targets()) {
    STEPPE_TRY(const Beneath volume, open_target(target.data()));
    STEPPE_TRY_VOID(volumes::commit_replacement(volume));
    STEPPE_TRY(std::string note, replaced.settle(volume, target.data()));
    if (!note.empty()) record.add_notes(std::move(note));
  }

  record.set_done(true);
  return write_installation(tree, record);
}

}  // namespace

Result<schema::CopyInstallation> read_installation(const std::string& directory) {
  schema::CopyInstallation record;
  const Result<Beneath> tree = Beneath::at(directory);
  const Result<std::string> text = tree.ok() ? tree->read(kInstallationFile, Bytes::mib(4)) : tree.error();
  if (!text.ok() && text.error().code() == Code::kNotFound) return record;
  if (!text.ok()) return text.error();

  STEPPE_TRY_VOID(schema::read_json(*text, &record).wrap(directory + "/" + kInstallationFile));
  return record;
}

Result<> check_way_is_free(const std::string& directory, const Installation& installation) {
  STEPPE_TRY(const schema::CopyInstallation record, read_installation(directory));
  if (installation.replace || (record.id() == installation.id && record.committed())) return {};
  if (is_unsettled(record))
    return {Code::kExists, "an earlier copy is half installed and lacks a volume, and it may not replace that"};

  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  if (tree.read(kFormerInstallationFile, Bytes::kib(1)).value_or("").ends_with(" " + installation.id)) return {};
  return check_all_empty(installation.places);
}

Result<std::vector<std::string>> install(const std::string& directory, const Installation& installation,
                                         const ReplacedFiles& replaced, const std::stop_token& stop) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  const std::string former = tree.read(kFormerInstallationFile, Bytes::kib(1)).value_or("");
  if (former == "done " + installation.id) return std::vector<std::string>();

  STEPPE_TRY(schema::CopyInstallation record, read_installation(directory));
  if (record.id() != installation.id || !record.committed()) {
    STEPPE_TRY_VOID(check_way_is_free(directory, installation));
    STEPPE_TRY(record, plan_installation(tree, installation));
    STEPPE_TRY_VOID(write_installation(tree, record));
    STEPPE_TRY_VOID(stage_targets(replaced.clock, tree, record, stop));
    record.set_committed(true);
    STEPPE_TRY_VOID(write_installation(tree, record));
  }

  if (!record.done()) STEPPE_TRY_VOID(finish_installation(tree, record, replaced));
  return std::vector<std::string>(record.notes().begin(), record.notes().end());
}

Result<> settle_installation(const std::string& directory, const ReplacedFiles& replaced) {
  STEPPE_TRY(schema::CopyInstallation record, read_installation(directory));
  if (!is_unsettled(record)) return {};

  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  return record.committed() ? finish_installation(tree, record, replaced) : undo_installation(tree, record);
}

}  // namespace steppe::client::copy_files
