#pragma once

#include <string>
#include <string_view>

#include "agent/schema/standby.pb.h"
#include "init/sys/kernel/beneath.h"

// The file that says what a moment's directory holds. It is JSON, so that a backup can be understood without Steppe.
namespace steppe::volumes {

inline constexpr std::string_view kManifestFile = "manifest.json";

// The name of a volume's directory in a moment, such as "named-volume-pg" or "host-path-%2Fsrv%2Fdb".
std::string moment_directory_name(const schema::HomeData& data);
// For messages, such as "named volume pg".
inline std::string volume_title(const schema::HomeData& data) { return data.kind() + " " + data.name(); }

// These block. kCorrupt unless each volume has a directory of its own.
Result<schema::MomentManifest> read_manifest(const kernel::Beneath& moment);
Result<> write_manifest(const kernel::Beneath& moment, const schema::MomentManifest& manifest);

}  // namespace steppe::volumes
