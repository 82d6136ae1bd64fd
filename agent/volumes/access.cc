#include "agent/volumes/access.h"

#include <algorithm>
#include <format>

#include "agent/model/alloc_status.h"
#include "init/base/text.h"

namespace steppe::volumes {

std::string source_of(const schema::VolumeRequest& request, std::string_view alloc_name) {
  const auto index = request.per_alloc() ? model::alloc_index(alloc_name) : std::nullopt;
  return index ? std::format("{}[{}]", request.source(), *index) : request.source();
}

std::vector<const schema::VolumeRequest*> requests_for(const schema::TaskGroup& group, std::string_view alloc_name,
                                                       Type type, std::string_view source) {
  std::vector<const schema::VolumeRequest*> found;
  for (const auto& [name, request] : group.volumes()) {
    if ((request.type() == "csi") == (type == Type::kCsi) && source_of(request, alloc_name) == source)
      found.push_back(&request);
  }
  return found;
}

std::optional<Use> use_of(const schema::VolumeRequest& request, const Capabilities& offered) {
  for (const schema::VolumeCapability& capability : offered) {
    const bool only_reads = capability.access_mode().ends_with("reader-only");
    const bool fits = request.access_mode().empty() ? request.read_only() || !only_reads
                                                    : request.access_mode() == capability.access_mode();
    if (fits && (request.attachment_mode().empty() || request.attachment_mode() == capability.attachment_mode()))
      return Use{capability.access_mode(), capability.attachment_mode(), !request.read_only() && !only_reads};
  }
  return std::nullopt;
}

Use use_of(const schema::CSIClaim& claim) {
  return {claim.access_mode(), claim.attachment_mode(), claim.writes(), claim.node_id()};
}

bool clash(Type type, const Use& a, const Use& b) {
  const auto either = [&](auto test) { return test(a.access_mode) || test(b.access_mode); };
  const bool both_write = a.writes && b.writes;
  if (type == Type::kHost) return both_write && either([](std::string_view m) { return m == kSingleWriterOnHost; });
  if (a.node_id != b.node_id && either([](std::string_view m) { return m.starts_with("single-node"); })) return true;
  return both_write && either([](std::string_view m) { return m != "multi-node-multi-writer"; });
}

bool clashes_with_group(const Use& mine, const schema::HostVolume& volume, const schema::TaskGroup& group,
                        std::string_view alloc_name) {
  return std::ranges::any_of(requests_for(group, alloc_name, Type::kHost, volume.name()), [&](const auto* request) {
    // The volume may have lost the capability that the group runs by.
    const Use asked{request->access_mode(), request->attachment_mode(), !request->read_only()};
    return clash(Type::kHost, mine, use_of(*request, volume.requested_capabilities()).value_or(asked));
  });
}

bool is_exclusive(const schema::HostVolume& volume) {
  return std::ranges::contains(volume.requested_capabilities(), kSingleWriterOnHost,
                               &schema::VolumeCapability::access_mode);
}

Result<> check_capabilities(Type type, const Capabilities& capabilities) {
  std::vector<std::string> modes = {"single-node-reader-only", "single-node-writer"};
  if (type == Type::kHost) modes.insert(modes.end(), {std::string(kSingleWriterOnHost), "single-node-multi-writer"});
  else modes.insert(modes.end(), {"multi-node-reader-only", "multi-node-single-writer", "multi-node-multi-writer"});
  for (const schema::VolumeCapability& one : capabilities) {
    if (!std::ranges::contains(modes, one.access_mode())) {
      return {Code::kInvalid,
              std::format("invalid access mode \"{}\": expected one of {}", one.access_mode(), join(modes, ", "))};
    }
    if (one.attachment_mode() != "file-system" && one.attachment_mode() != "block-device") {
      return {Code::kInvalid, std::format("invalid attachment mode \"{}\": expected file-system or block-device",
                                          one.attachment_mode())};
    }
  }
  return {};
}

Result<> check_capacity(int64_t least, int64_t most) {
  if (least < 0 || most < 0) return {Code::kInvalid, "a capacity cannot be negative"};
  if (most == 0 || least <= most) return {};
  return {Code::kInvalid, std::format("capacity_max ({}) must be larger than capacity_min ({})", most, least)};
}

Result<> check_name(std::string_view what, std::string_view name) {
  constexpr size_t kLongest = 128;
  if (name.empty()) return {Code::kInvalid, std::format("missing {}", what)};
  const bool plain = std::ranges::none_of(name, [](unsigned char c) { return c < ' ' || c == 0x7f || c == '/'; });
  if (plain && name.size() <= kLongest && name != "." && name != "..") return {};
  return {Code::kInvalid, std::format("invalid {}: it has at most {} bytes, no slash and no control character, and is "
                                      "neither \".\" nor \"..\"",
                                      what, kLongest)};
}

}  // namespace steppe::volumes
