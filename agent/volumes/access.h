#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/volumes.pb.h"
#include "init/base/result.h"

// Which allocations may use a volume at the same time. Pure.
namespace steppe::volumes {

using Capabilities = google::protobuf::RepeatedPtrField<schema::VolumeCapability>;
enum class Type : uint8_t { kHost, kCsi };

inline constexpr std::string_view kSingleWriterOnHost = "single-node-single-writer";

// How one allocation uses a volume.
struct Use {
  std::string access_mode, attachment_mode;
  bool writes = false;
  std::string node_id = {};
};

// The volume that a `volume` block names for one allocation: per_alloc appends the allocation's index.
std::string source_of(const schema::VolumeRequest& request, std::string_view alloc_name);
// The blocks of the group that name `source`.
std::vector<const schema::VolumeRequest*> requests_for(const schema::TaskGroup& group, std::string_view alloc_name,
                                                       Type type, std::string_view source);

// By the first capability that fits the block; a mode that the block leaves out fits any. Nothing: none fits.
std::optional<Use> use_of(const schema::VolumeRequest& request, const Capabilities& offered);
Use use_of(const schema::CSIClaim& claim);
// Whether the two exclude each other. The stricter mode counts.
bool clash(Type type, const Use& a, const Use& b);
// Whether `mine` excludes a use that the group makes of the host volume.
bool clashes_with_group(const Use& mine, const schema::HostVolume& volume, const schema::TaskGroup& group,
                        std::string_view alloc_name);
// Whether any two uses of this host volume can clash.
bool is_exclusive(const schema::HostVolume& volume);

Result<> check_capabilities(Type type, const Capabilities& capabilities);
Result<> check_capacity(int64_t least, int64_t most);
// For names that become part of a path: up to 128 printable bytes without a slash, and neither "." nor "..".
Result<> check_name(std::string_view what, std::string_view name);

}  // namespace steppe::volumes
