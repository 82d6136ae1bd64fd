#include "agent/cli/secure/left_node.h"

#include <algorithm>
#include <filesystem>

#include "agent/cli/core/input_file.h"
#include "init/base/or_default.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::cli {
namespace {

namespace files = std::filesystem;

constexpr const char* kLeftClusterFile = "left-cluster";  // It holds the id of the cluster's authority.
constexpr const char* kHomesFile = ".homes";

Result<> write_durably(const files::path& directory, const char* name, const std::string& content) {
  STEPPE_TRY(const kernel::Beneath beneath, kernel::Beneath::at(directory.string()));
  return beneath.write(name, as_bytes(content), 0600, kernel::Beneath::Sync::kYes);
}

Result<> copy_homes(const files::path& from, const files::path& to) {
  if (io::kind_of_path(from / kHomesFile) == io::PathKind::kMissing) return {};
  STEPPE_TRY(const std::string homes, read_input_file(from / kHomesFile, Bytes::mib(64), Input::kBytes));

  // Tasks of other users pass through the directory of allocations.
  std::error_code failed;
  if (files::create_directories(to, failed)) files::permissions(to, files::perms{0711}, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + to.string());
  return write_durably(to, kHomesFile, homes);
}

// Returns an empty path if no state of that cluster was put aside.
files::path newest_left_state(const files::path& state_dir, const schema::ClusterAuthority& cluster) {
  files::path newest;
  for (const std::string& name : or_default(io::list_path(state_dir.parent_path()))) {
    if (!name.starts_with(state_dir.filename().string() + ".left-")) continue;

    const files::path aside = state_dir.parent_path() / name;
    const Result<std::string> id = read_input_file(aside / kLeftClusterFile, Bytes::kib(1), Input::kBytes);
    if (id.ok() && (*id == cluster.id() || std::ranges::contains(cluster.restored_from(), *id)))
      newest = std::max(newest, aside);
  }
  return newest;
}

// Unlike a copy, a link cannot be cut short by a loss of power.
Result<> link_node_records(const files::path& aside, const files::path& state_dir) {
  std::error_code failed;
  files::create_directory(state_dir, aside, failed);
  for (const char* name : {"host_volumes", "host_volumes_copies", "host_volumes_imports", "identity"}) {
    if (failed || io::kind_of_path(aside / name) == io::PathKind::kMissing) continue;
    files::copy(aside / name, state_dir / name, files::copy_options::recursive | files::copy_options::create_hard_links,
                failed);
  }

  if (!failed) files::remove(aside / kLeftClusterFile, failed);
  if (failed) return Error::from_errno(failed.value(), "take the node's records back from " + aside.string());
  return {};
}

}  // namespace

Result<> mark_left_node(const CleanedHost& host, const schema::ClusterAuthority& cluster) {
  if (io::kind_of_path(host.state_dir + "/identity") == io::PathKind::kMissing) return {};

  STEPPE_TRY_VOID(copy_homes(host.alloc_dir, host.state_dir));
  return write_durably(host.state_dir, kLeftClusterFile, cluster.id());
}

Result<bool> take_back_left_node(const LocalAgent& agent, const schema::ClusterAuthority& cluster) {
  const auto place = [&](const std::string& configured, const char* usual) {
    const files::path path = configured.empty() ? agent.config().data_dir + usual : configured;
    return path.has_filename() ? path : path.parent_path();
  };
  const files::path state_dir = place(agent.config().client.state_dir, "/client");
  const files::path aside = newest_left_state(state_dir, cluster);
  if (aside.empty()) return false;

  STEPPE_TRY_VOID(copy_homes(aside, place(agent.config().client.alloc_dir, "/alloc")));
  STEPPE_TRY_VOID(link_node_records(aside, state_dir));
  return true;
}

}  // namespace steppe::cli
