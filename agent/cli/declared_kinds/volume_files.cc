#include "agent/cli/declared_kinds/volume_files.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/cli/volume/volume_spec.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

// The volume's parser gets each variable as the text of its call.
Result<Json> parse_volume_file(const std::string& path, std::string text) {
  std::map<std::string, Json> calls;
  const auto quote = [&](const std::string& key, const hcl::Expr& value) -> Result<std::optional<std::string>> {
    if (!is_variable_call(value)) return std::nullopt;
    if (!key.starts_with("secrets.") && key != "mount_options.mount_flags")
      return {Code::kInvalid, "only secrets and mount_flags take a variable"};

    STEPPE_TRY(const VariableCall call, VariableCall::parse(value));
    calls[call.text()] = call.json();
    return data_literal(call.text());
  };
  if (!trim(text).starts_with('{')) {
    STEPPE_TRY(text, edit_values({path, text}, hcl::Dialect::kData, quote));
  }

  STEPPE_TRY(const VolumeSpec spec, parse_volume_spec(path, text));
  STEPPE_TRY(Json volume, spec.is_host ? json_of(spec.host) : json_of(spec.csi));
  slot(volume, "Type").set_text(spec.is_host ? "host" : "csi");
  if (at(volume, "Namespace").text().empty()) slot(volume, "Namespace").set_text("default");

  for (const auto& [name, value] : spec.csi.secrets()) {
    if (calls.contains(value)) slot(volume, "Secrets").mutable_object()->mutable_fields()->at(name) = calls[value];
  }
  const auto& flags = spec.csi.mount_options().mount_flags();
  for (int i = 0; i < flags.size(); ++i) {
    if (calls.contains(flags[i]))
      *slot(volume, "MountOptions.MountFlags").mutable_list()->mutable_items(i) = calls[flags[i]];
  }
  return volume;
}

BlockKey capability_key() {
  return nested("capability", "RequestedCapabilities", Takes::kBlocks,
                {key("access_mode", "AccessMode"), key("attachment_mode", "AttachmentMode")});
}

BlockKey topology_key(std::string_view name, std::string_view member) {
  return nested(name, member, Takes::kBlock,
                {nested("topology", "", Takes::kBlocks, {key("segments", "Segments", Takes::kPairs)})});
}

}  // namespace

const BlockKeys& host_volume_keys() {
  static const BlockKeys kKeys{
      key("type", "Type"),
      key("name", "Name"),
      key("namespace", "Namespace", Takes::kText, "default"),
      key("plugin_id", "PluginID"),
      key("node_id", "NodeID"),
      key("host_path", "HostPath"),
      key("capacity", "CapacityBytes", Takes::kSize),
      key("capacity_min", "RequestedCapacityMinBytes", Takes::kSize),
      key("capacity_max", "RequestedCapacityMaxBytes", Takes::kSize),
      capability_key(),
      nested("constraint", "Constraints", Takes::kBlocks,
             {key("attribute", "LTarget"), key("operator", "Operand", Takes::kText, "="), key("value", "RTarget")}),
      key("parameters", "Parameters", Takes::kPairs),
  };
  return kKeys;
}

const BlockKeys& csi_volume_keys() {
  static const BlockKeys kKeys{
      key("type", "Type"),
      key("id", "ID"),
      key("name", "Name"),
      key("namespace", "Namespace", Takes::kText, "default"),
      key("plugin_id", "PluginID"),
      key("external_id", "ExternalID"),
      key("snapshot_id", "SnapshotID"),
      key("clone_id", "CloneID"),
      key("capacity_min", "RequestedCapacityMin", Takes::kSize),
      key("capacity_max", "RequestedCapacityMax", Takes::kSize),
      capability_key(),
      nested("mount_options", "MountOptions", Takes::kBlock,
             {key("fs_type", "FSType"), key("mount_flags", "MountFlags", Takes::kTexts).write_only()}),
      nested("topology_request", "RequestedTopologies", Takes::kBlock,
             {topology_key("required", "Required"), topology_key("preferred", "Preferred")}),
      key("parameters", "Parameters", Takes::kPairs),
      key("context", "Context", Takes::kPairs),
      key("secrets", "Secrets", Takes::kPairs).write_only(),
  };
  return kKeys;
}

Result<Blocks> read_volume_files(Folder& folder, std::string_view type) {
  Blocks blocks;
  for (const std::string& path : spec_files(folder, "volumes")) {
    STEPPE_TRY(std::string text, folder.read(path));
    STEPPE_TRY(Json volume, parse_volume_file(path, std::move(text)));
    if (at(volume, "Type").text() == type) blocks.push_back({.value = std::move(volume), .origin = path});
  }
  return blocks;
}

void write_volume_file(const Json& volume, Export& out) {
  const bool is_host = at(volume, "Type").text() == "host";
  const std::string& space = at(volume, "Namespace").text();
  const std::string stem =
      file_name_of((space == "default" ? "" : space + ".") + at(volume, is_host ? "Name" : "ID").text());

  std::string path = std::format("volumes/{}.hcl", stem);
  for (int number = 2; out.files.contains(path); ++number) path = std::format("volumes/{}.{}.hcl", stem, number);
  out.files[path] = body_text(is_host ? host_volume_keys() : csi_volume_keys(), volume);
}

}  // namespace steppe::cli::declared::kinds
