#pragma once

#include <span>
#include <string>
#include <string_view>

#include "agent/compose/service.h"

// Decides which bound paths live in volumes, and where. The file and the project's record decide, so no local file can
// move a bind away from its data.
namespace steppe::compose {

// Fills Translation::binds, sorted by local path.
void place_binds(Translator& all);
// Returns null for an upload or a path of the node.
Bind* find_bind(Translator& all, const std::string& local_path);
std::span<const Bind> binds_below(const Translator& all, const Bind& outer);
// Writes what take_recorded_options() reads.
void record_binds(const Translator& all, HclBlock& meta);

// Whether the mount's source is the project's own, and not a path of the host.
bool is_local_bind(const Project& project, const Node& mount);
// Whether an absolute path has a meaning on a host that an empty folder would lack.
bool is_system_path(std::string_view path);
// Returns the name of a bind of Kind::kOwnVolume, for a path that counts from the project's folder.
std::string own_volume_name(std::string_view project, std::string_view path);

}  // namespace steppe::compose
