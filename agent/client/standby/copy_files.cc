#include "agent/client/standby/copy_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <format>

#include "agent/client/volumes/host_tools.h"
#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/listing.h"
#include "agent/volumes/archive/replacement.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/tree_clone.h"
#include "agent/volumes/standby.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client::copy_files {
namespace {

using kernel::Beneath;

constexpr const char *kInstallationFile = "installation", *kTallyFile = "tally";
constexpr const char* kReceivingFile = "receiving";  // exists while the spare is ahead of the complete copy

// A line for each volume, with the number of its files and their bytes.
Result<std::string> tally_of(const Beneath& copy, const schema::MomentManifest& manifest) {
  std::string tally;
  for (const schema::MomentVolume& volume : manifest.volumes()) {
    STEPPE_TRY(const Beneath files, copy.sub(volume.directory()));
    STEPPE_TRY(const volumes::Listing listing, volumes::list_volume(files, volumes::Writers::kStopped));
    tally += std::format("{} {} {}\n", listing.files.size(), listing.content_bytes, volume.directory());
  }
  return tally;
}

volumes::CloneLimits stoppable_limits(uint64_t keep_free, std::stop_token stop) {
  return {keep_free, [stop = std::move(stop)]() -> Result<> {
            return stop.stop_requested() ? Error(Code::kCancelled, "the copy was interrupted") : Result<>();
          }};
}

// No link is followed, since a task may own a directory above the path.
Result<Beneath> make_volume_directory(const std::string& path) {
  STEPPE_TRY(const Beneath root, Beneath::at("/"));
  const std::string below = std::filesystem::path(path).relative_path();
  STEPPE_TRY_VOID(root.make_directories(below, 0755));
  return root.sub(below);
}

Result<> check_all_empty(const schema::MomentManifest& manifest) {
  for (const schema::MomentVolume& volume : manifest.volumes()) {
    const Result<Beneath> present = Beneath::at(volume.data().path());
    if (!present.ok() && present.error().code() == Code::kNotFound) continue;
    if (!present.ok()) return present.error();

    STEPPE_TRY(const bool has_files, volumes::has_volume_data(*present));
    if (!has_files) continue;
    return {Code::kExists, std::format("it has files in {} {} already: -replace deletes them", volume.data().kind(),
                                       volume.data().name())};
  }
  return {};
}

Result<> install_volume(const Clock& clock, const Beneath& copy, const std::string& path, const std::stop_token& stop) {
  STEPPE_TRY(const Beneath volume, make_volume_directory(path));
  STEPPE_TRY_VOID(volumes::settle_replacement(volume));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(volume));

  const Result<> staged = volumes::stage_replacement(volume, [&](const Beneath& into) -> Result<> {
    volumes::TreeClone clone(clock);
    STEPPE_TRY_VOID(clone.update(copy, into, volumes::Writers::kStopped, stoppable_limits(reserve, stop)));
    return {};
  });
  const Result<> settled = volumes::settle_replacement(volume);
  return staged.ok() ? settled : staged;
}

}  // namespace

Result<volumes::CloneLimits> limits_for_copy(const std::string& directory, std::stop_token stop) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(tree));
  return stoppable_limits(2 * reserve, std::move(stop));
}

Result<> make_subdirectory(const std::string& directory, const char* name) {
  const std::filesystem::path path = directory;
  STEPPE_TRY_VOID(private_directory(path.parent_path().parent_path()));
  STEPPE_TRY(const Beneath all, private_directory(path.parent_path()));
  return all.make_directories((path.filename() / name).string(), 0700);
}

Result<> remove_path(const std::string& path) {
  const Result<Beneath> parent = Beneath::at(std::filesystem::path(path).parent_path());
  if (!parent.ok()) return parent.error().code() == Code::kNotFound ? Result<>() : parent.error();
  return parent->remove_tree(std::filesystem::path(path).filename().string());
}

Result<> remove_with_digests(const std::string& tree) {
  STEPPE_TRY_VOID(remove_path(tree + kDigestsSuffix));
  return remove_path(tree);
}

Result<> remove_instance(const std::string& directory) {
  const Result<Beneath> complete = Beneath::at(directory + "/" + kComplete);
  if (complete.ok()) {
    STEPPE_TRY_VOID(complete->remove_tree(volumes::kManifestFile));
    STEPPE_TRY_VOID(bulk::sync_names(*complete));
  }
  return remove_path(directory);
}

Result<schema::MomentManifest> complete_manifest(const std::string& directory) {
  STEPPE_TRY(const Beneath complete, Beneath::at(directory + "/" + kComplete));
  return volumes::read_manifest(complete);
}

Result<schema::MomentManifest> checked_manifest(const std::string& directory) {
  STEPPE_TRY(const Beneath complete, Beneath::at(directory + "/" + kComplete));
  STEPPE_TRY(schema::MomentManifest manifest, volumes::read_manifest(complete));

  const Result<std::string> tally = tally_of(complete, manifest);
  if (tally.ok() && *tally == complete.read(kTallyFile, Bytes::mib(1)).value_or("")) return manifest;
  const std::string why = tally.ok() ? "files were removed, added or cut short" : tally.error().message();
  return Error(Code::kCorrupt, std::format("its copy of {} is damaged: {}", manifest.instance().name(), why));
}

Result<> clone_directory(const Clock& clock, const std::string& from, const std::string& to,
                         const volumes::CloneLimits& limits) {
  STEPPE_TRY(const Beneath source, Beneath::at(from));
  STEPPE_TRY(const Beneath target, Beneath::at(to));
  volumes::TreeClone clone(clock);
  STEPPE_TRY_VOID(clone.update(source, target, volumes::Writers::kStopped, limits));
  return {};
}

Result<> prepare_spare(const Clock& clock, const std::string& directory, const std::stop_token& stop) {
  STEPPE_TRY_VOID(make_subdirectory(directory, kSpare));
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  if (tree.stat(kReceivingFile).ok() || !complete_manifest(directory).ok()) return {};

  STEPPE_TRY(const volumes::CloneLimits limits, limits_for_copy(directory, stop));
  STEPPE_TRY(const Beneath complete, tree.sub(kComplete));
  STEPPE_TRY(const Beneath spare, tree.sub(kSpare));

  volumes::TreeClone clone(clock);
  STEPPE_TRY_VOID(clone.trust_sizes_and_times(complete, spare));
  STEPPE_TRY_VOID(clone.update(complete, spare, volumes::Writers::kStopped, limits));
  return tree.write(kReceivingFile, {}, 0600);
}

Result<> remove_spare(const std::string& directory) {
  STEPPE_TRY_VOID(remove_path(directory + "/" + kReceivingFile));
  return remove_with_digests(directory + "/" + kSpare);
}

Result<schema::MomentManifest> promote_spare(const std::string& directory, const schema::InstanceName& instance) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY(const Beneath spare, tree.sub(kSpare));
  STEPPE_TRY(schema::MomentManifest manifest, volumes::read_manifest(spare));
  if (volumes::instance_key(manifest.instance()) != volumes::instance_key(instance))
    return Error(Code::kCorrupt, "the copy is of another instance, " + manifest.instance().name());

  STEPPE_TRY(const std::string tally, tally_of(spare, manifest));
  STEPPE_TRY_VOID(spare.write(kTallyFile, as_bytes(tally), 0600));
  STEPPE_TRY_VOID(bulk::sync_tree(spare));

  STEPPE_TRY_VOID(tree.remove_tree(kReceivingFile));
  const unsigned how = tree.stat(kComplete).ok() ? RENAME_EXCHANGE : 0;
  if (::renameat2(tree.fd(), kSpare, tree.fd(), kComplete, how) != 0)
    return Error::from_errno(errno, "complete the copy in " + directory);

  // Until this is on disk, a power cut could give the name back to files that the next refresh overwrites.
  STEPPE_TRY_VOID(bulk::sync_names(tree));
  return manifest;
}

Result<> install(const Clock& clock, const std::string& directory, const Installation& installation,
                 const std::stop_token& stop) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  const std::string begun = "begun " + installation.id, done = "done " + installation.id;
  const std::string recorded = tree.read(kInstallationFile, Bytes::kib(1)).value_or("");
  if (recorded == done) return {};

  if (recorded != begun) {
    if (!installation.replace) STEPPE_TRY_VOID(check_all_empty(installation.manifest));
    STEPPE_TRY_VOID(tree.write(kInstallationFile, as_bytes(begun), 0600, Beneath::Sync::kYes));
  }

  STEPPE_TRY(const Beneath complete, tree.sub(kComplete));
  for (const schema::MomentVolume& volume : installation.manifest.volumes()) {
    STEPPE_TRY(const Beneath copy, complete.sub(volume.directory()));
    STEPPE_TRY_VOID(install_volume(clock, copy, volume.data().path(), stop)
                        .wrap(volume.data().kind() + " " + volume.data().name()));
  }
  return tree.write(kInstallationFile, as_bytes(done), 0600, Beneath::Sync::kYes);
}

}  // namespace steppe::client::copy_files
