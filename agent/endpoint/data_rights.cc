#include "agent/endpoint/data_rights.h"

#include "init/base/text.h"

namespace steppe::endpoint {
namespace {

// A `volume` block with per_alloc mounts "data[0]" by the rule for "data".
std::string_view without_alloc_index(std::string_view name) {
  const size_t bracket = name.rfind('[');
  if (bracket == std::string_view::npos || !name.ends_with(']')) return name;
  return parse_uint(name.substr(bracket + 1, name.size() - bracket - 2)).ok() ? name.substr(0, bracket) : name;
}

struct DataNeeds {
  const Identity& who;
  const DataPiece& piece;
  std::vector<Lack> lacks = {};

  bool has(Capability capability) const { return who.allows(capability, piece.space); }
  bool is(DataKind kind) const { return piece.kind == kind; }

  void need(Capability capability) {
    if (!has(capability)) lacks.push_back(lack_of({capability}, piece.space));
  }

  void need_to_mount(VolumeAccess access) {
    if (is(DataKind::kCsiVolume)) {
      need(Capability::kCsiMountVolume);
      need(Capability::kPluginRead);
    }

    const bool has_rules = is(DataKind::kDynamicVolume) || is(DataKind::kConfiguredVolume);
    if (has_rules && !who.allows_host_volume(access, piece.name) &&
        !who.allows_host_volume(access, without_alloc_index(piece.name)))
      lacks.push_back(lack_of_host_volume(access, piece.name));
  }

  // Namespaces have no rules for a node's own directories, nor for its disk outside their pools.
  void need_node_unless_own() {
    if (!is(DataKind::kHostPath) && !(is(DataKind::kNamedVolume) && piece.outside_own_pools)) return;
    need(Capability::kSubmitJob);
    need(Capability::kNodeWrite);
  }

  // Whoever can run a job that mounts the data can read or write all of it.
  void need_to_transfer(VolumeAccess access) {
    if (!has(Capability::kRegisterJob)) need(Capability::kSubmitJob);
    need_to_mount(access);
    if (access == VolumeAccess::kReadWrite || is(DataKind::kHostPath)) need_node_unless_own();
  }

  void need_to_list() {
    if (is(DataKind::kJobData)) return need(Capability::kReadJob);

    const bool sees_it_on_node = has(Capability::kNodeRead) && who.sees_namespace(piece.space);
    if (!sees_it_on_node && !has(Capability::kHostVolumeDelete)) need(Capability::kHostVolumeRead);
  }

  void need_to_move() {
    need(Capability::kHostVolumeCreate);
    if (!is(DataKind::kDynamicVolume)) need(Capability::kSubmitJob);
    if (is(DataKind::kConfiguredVolume)) need(Capability::kNodeWrite);
    need_to_mount(VolumeAccess::kReadWrite);
    need_node_unless_own();
  }

  void need_to_delete() {
    if (is(DataKind::kCsiVolume)) return need(Capability::kCsiWriteVolume);
    if (is(DataKind::kNamedVolume) && has(Capability::kSubmitJob) && has(Capability::kNodeWrite)) return;

    need(Capability::kHostVolumeDelete);
    // Only a move deletes a node's own directory.
    if (is(DataKind::kConfiguredVolume) || is(DataKind::kHostPath)) need_to_move();
  }
};

}  // namespace

std::vector<Lack> data_lacks(const Identity& who, DataUse use, const DataPiece& piece) {
  if (who.allows(Capability::kManagement, {})) return {};
  if (piece.of_former_namespace) return {Lack()};

  DataNeeds needs{who, piece};
  switch (use) {
    case DataUse::kList: needs.need_to_list(); break;
    case DataUse::kMountReadOnly: needs.need_to_mount(VolumeAccess::kReadOnly); break;
    case DataUse::kMount: needs.need_to_mount(VolumeAccess::kReadWrite); break;
    case DataUse::kRead: needs.need_to_transfer(VolumeAccess::kReadOnly); break;
    case DataUse::kWrite: needs.need_to_transfer(VolumeAccess::kReadWrite); break;
    case DataUse::kCreate: needs.need(Capability::kHostVolumeCreate); break;
    case DataUse::kMove: needs.need_to_move(); break;
    case DataUse::kManage: needs.need(Capability::kSubmitJob); break;
    case DataUse::kDelete: needs.need_to_delete(); break;
  }
  return std::move(needs.lacks);
}

Outcome<> authorise_data(const Identity& who, DataUse use, const DataPiece& piece) {
  const std::vector<Lack> lacks = data_lacks(who, use, piece);
  if (lacks.empty()) return {};
  return denied(who, lacks);
}

}  // namespace steppe::endpoint
