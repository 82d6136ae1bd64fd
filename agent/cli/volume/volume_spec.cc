#include "agent/cli/volume/volume_spec.h"

#include <format>
#include <functional>
#include <set>

#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"
#include "init/hcl/parser.h"

namespace steppe::cli {
namespace {

using schema::Value;
using TextMap = google::protobuf::Map<std::string, std::string>;

// HCL as the JSON of the same file would be: blocks of one name are a list of objects.
class HclToValue {
 public:
  HclToValue(const std::string& name, const std::string& text) : source_{name, text} {}

  Result<Value> read() {
    Value out;
    add_body(hcl::parse_body(source_, diagnostics_, hcl::Dialect::kData), out);
    if (diagnostics_.has_errors()) return diagnostics_.to_error();
    return out;
  }

 private:
  void add_body(const hcl::Body& body, Value& out) {
    auto& fields = *out.mutable_object()->mutable_fields();
    for (const hcl::Attribute& attribute : body.attributes) {
      hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_};
      if (const auto value = hcl::evaluate(*attribute.expr, evaluation)) add_value(*value, fields[attribute.name]);
    }
    for (const hcl::Block& block : body.blocks) add_body(block.body, *fields[block.type].mutable_list()->add_items());
  }

  static void add_value(const hcl::Value& value, Value& out) {
    if (value.is_mapping()) {
      auto& fields = *out.mutable_object()->mutable_fields();
      for (const auto& [key, item] : value.mapping()) add_value(item, fields[key]);
    } else if (value.is_sequence()) {
      schema::ValueList& list = *out.mutable_list();
      for (const hcl::Value& item : value.sequence()) add_value(item, *list.add_items());
    }
    if (value.kind() == hcl::Kind::kString) out.set_text(std::string(value.string()));
    if (value.kind() == hcl::Kind::kNumber) out.set_text(value.number().text());
    if (value.kind() == hcl::Kind::kBool) out.set_boolean(value.boolean());
  }

  hcl::Source source_;
  hcl::Diagnostics diagnostics_;
  hcl::Budget budget_;
  hcl::FunctionTable functions_;
};

// One object of the file. Keeps the first fault, and finds the keys that nobody has asked for.
class SpecObject {
 public:
  SpecObject(const Value& value, std::string path, std::string& fault)
      : value_(value), path_(std::move(path)), fault_(fault) {
    if (!value.has_object()) reject("", "expected a block");
  }

  std::string text(const std::string& key) { return scalar(key, find(key)); }
  int64_t size(const std::string& key) {
    const std::string given = text(key);
    const Result<Bytes> bytes = parse_byte_size(given.empty() ? "0" : given);
    if (bytes.ok() && bytes->count <= INT64_MAX) return static_cast<int64_t>(bytes->count);
    reject(key, std::format("\"{}\" is no size such as \"10GiB\"", given));
    return 0;
  }
  std::vector<std::string> texts(const std::string& key) {
    std::vector<std::string> out;
    for (const Value* item : items(key)) out.push_back(scalar(key, *item));
    return out;
  }
  void pairs(const std::string& key, TextMap& into) {
    each(key, [&](SpecObject& inner) {
      for (const auto& [name, value] : inner.value_.object().fields()) into[name] = inner.text(name);
    });
  }
  void each(const std::string& key, const std::function<void(SpecObject&)>& read) {
    for (const Value* item : items(key)) {
      SpecObject inner(*item, path_ + key + ".", fault_);
      read(inner);
      inner.finish();
    }
  }
  void finish() {
    for (const auto& [key, value] : value_.object().fields()) {
      if (!known_.contains(key))
        reject(key, "unknown key; expected one of " + join({known_.begin(), known_.end()}, ", "));
    }
  }
  void reject(const std::string& key, const std::string& why) {
    if (fault_.empty()) fault_ = std::format("{}{}: {}", path_, key, why);
  }

 private:
  const Value& find(const std::string& key) {
    known_.insert(key);
    const auto found = value_.object().fields().find(key);
    return found == value_.object().fields().end() ? Value::default_instance() : found->second;
  }
  static bool absent(const Value& value) { return value.has_null() || value.ByteSizeLong() == 0; }
  std::vector<const Value*> items(const std::string& key) {
    const Value& value = find(key);
    std::vector<const Value*> out;
    for (const Value& item : value.list().items()) out.push_back(&item);
    if (!value.has_list() && !absent(value)) out.push_back(&value);
    return out;
  }
  std::string scalar(const std::string& key, const Value& value) {
    if (value.has_object() || value.has_list()) reject(key, "expected a string");
    return value.has_text() || absent(value) ? value.text() : schema::write_json(value);
  }

  const Value& value_;
  std::string path_;
  std::string& fault_;
  std::set<std::string> known_;
};

template <class Volume>
void read_shared_keys(SpecObject& file, Volume& volume) {
  volume.set_id(file.text("id"));
  volume.set_name(file.text("name"));
  volume.set_namespace_(file.text("namespace"));
  volume.set_plugin_id(file.text("plugin_id"));
  file.pairs("parameters", *volume.mutable_parameters());
  file.each("capability", [&](SpecObject& block) {
    schema::VolumeCapability& capability = *volume.add_requested_capabilities();
    capability.set_access_mode(block.text("access_mode"));
    capability.set_attachment_mode(block.text("attachment_mode"));
  });
}

void read_host_keys(SpecObject& file, schema::HostVolume& volume) {
  read_shared_keys(file, volume);
  volume.set_node_id(file.text("node_id"));
  volume.set_node_pool(file.text("node_pool"));
  volume.set_host_path(file.text("host_path"));
  volume.set_capacity_bytes(file.size("capacity"));
  volume.set_requested_capacity_min_bytes(file.size("capacity_min"));
  volume.set_requested_capacity_max_bytes(file.size("capacity_max"));
  file.each("constraint", [&](SpecObject& block) {
    schema::Constraint& constraint = *volume.add_constraints();
    constraint.set_l_target(block.text("attribute"));
    constraint.set_r_target(block.text("value"));
    constraint.set_operand(block.text("operator"));
  });
}

void read_csi_keys(SpecObject& file, schema::CSIVolume& volume) {
  read_shared_keys(file, volume);
  volume.set_external_id(file.text("external_id"));
  volume.set_snapshot_id(file.text("snapshot_id"));
  volume.set_clone_id(file.text("clone_id"));
  volume.set_requested_capacity_min(file.size("capacity_min"));
  volume.set_requested_capacity_max(file.size("capacity_max"));
  file.pairs("secrets", *volume.mutable_secrets());
  file.pairs("context", *volume.mutable_context());
  file.each("mount_options", [&](SpecObject& block) {
    volume.mutable_mount_options()->set_fs_type(block.text("fs_type"));
    for (const std::string& flag : block.texts("mount_flags")) volume.mutable_mount_options()->add_mount_flags(flag);
  });
  file.each("topology_request", [&](SpecObject& request) {
    schema::CSITopologyRequest& wanted = *volume.mutable_requested_topologies();
    for (const auto& [key, list] :
         {std::pair{"required", wanted.mutable_required()}, {"preferred", wanted.mutable_preferred()}}) {
      request.each(key, [&](SpecObject& choice) {
        choice.each("topology", [&](SpecObject& one) { one.pairs("segments", *list->Add()->mutable_segments()); });
      });
    }
  });
}

}  // namespace

Result<VolumeSpec> parse_volume_spec(const std::string& name, const std::string& text) {
  Value whole;
  if (trim(text).starts_with('{')) {
    STEPPE_TRY_VOID(schema::read_json(text, &whole).wrap(name));
  } else {
    STEPPE_TRY(whole, HclToValue(name, text).read());
  }
  std::string fault;
  SpecObject file(whole, "", fault);
  const std::string type = lower(file.text("type"));
  if (type != "host" && type != "csi") file.reject("type", R"(expected "host" or "csi")");
  VolumeSpec spec{.is_host = type == "host"};
  if (spec.is_host) read_host_keys(file, spec.host);
  else read_csi_keys(file, spec.csi);
  file.finish();
  if (!fault.empty()) return {Code::kInvalid, std::format("{}: {}", name, fault)};
  return spec;
}

}  // namespace steppe::cli
