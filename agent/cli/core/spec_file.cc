#include "agent/cli/core/spec_file.h"

#include <algorithm>
#include <array>
#include <format>
#include <set>

#include "agent/cli/core/api_data.h"
#include "agent/cli/core/input_file.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"
#include "init/hcl/parser.h"
#include "init/hcl/secret_values.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestSpec = Bytes::mib(1);

std::string squashed(std::string_view name) {
  std::string out = lower(name);
  std::erase(out, '_');
  return out;
}

// Blocks whose names are shorter than the fields that they fill.
constexpr std::array<std::array<std::string_view, 3>, 9> kShortNames{{
    {"QuotaSpec", "limit", "Limits"},
    {"QuotaResources", "memory", "MemoryMB"},
    {"QuotaResources", "memory_max", "MemoryMaxMB"},
    {"QuotaStorageResources", "variables", "VariablesMB"},
    {"QuotaStorageResources", "host_volumes", "HostVolumesMB"},
    {"QuotaStorageResources", "content", "ContentMB"},
    {"Namespace", "node_pool_config", "NodePoolConfiguration"},
    {"Namespace", "vault", "VaultConfiguration"},
    {"Namespace", "consul", "ConsulConfiguration"},
}};

class SpecReader {
 public:
  SpecReader(const std::string& path, const std::string& text) : source_{path, text} {}

  Result<std::string> read(std::string_view type) {
    const hcl::Body body = hcl::parse_body(source_, diagnostics_, hcl::Dialect::kData);
    std::string out;
    json::Writer writer(&out);
    write_body(writer, body, type);
    if (!diagnostics_.has_errors()) return out;
    return type == "Variable" ? error_without_values() : diagnostics_.to_error();
  }

 private:
  // Every value of a variable is a secret, whatever its key.
  Error error_without_values() const {
    const std::vector<std::string_view> lines = split(source_.text, '\n');
    std::vector<std::string> errors;
    errors.reserve(diagnostics_.list().size());
    for (const hcl::Diagnostic& one : diagnostics_.list()) {
      const std::string_view line = lines[one.start.line - 1];
      const std::string detail = hcl::without_secret(one.detail, line.substr(line.find('=') + 1));
      errors.push_back(
          std::format("{}:{},{}: {}; {}", one.file, one.start.line, one.start.column, one.summary, detail));
    }
    return {Code::kInvalid, join(errors, "\n")};
  }

  // The field behind a name of the file; without one that is an error of the file's. Maps take any name.
  ApiMember member(hcl::Range range, std::string_view name, std::string_view type) {
    if (type.starts_with('{')) return {std::string(name), type.substr(1)};
    std::string wanted = squashed(name);
    for (const auto& [owner, shorter, field] : kShortNames) {
      if (owner == type && shorter == name) wanted = squashed(field);
    }
    for (const ApiMember& one : members_of(type)) {
      if (squashed(one.name) == wanted) return one;
    }
    diagnostics_.error(source_, range, "Unexpected name", std::format("\"{}\" is nothing that stands here.", name));
    return {};
  }

  void write_body(json::Writer& writer, const hcl::Body& body, std::string_view type) {
    while (type.starts_with('*')) type.remove_prefix(1);
    writer.begin_object();
    for (const hcl::Attribute& attribute : body.attributes) {
      const ApiMember one = member(attribute.name_range, attribute.name, type);
      hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_};
      const std::optional<hcl::Value> value = hcl::evaluate(*attribute.expr, evaluation);
      if (one.name.empty() || !value) continue;
      writer.key(one.name);
      write_value(writer, *value, one.kind);
    }
    std::set<std::string> lists;  // blocks of one name fill a list together
    for (const hcl::Block& block : body.blocks) {
      const ApiMember one = member(block.header, block.type, type);
      const bool list = one.kind.starts_with('[');
      if (one.name.empty() || (list && !lists.insert(one.name).second)) continue;
      writer.key(one.name);
      if (!list) {
        write_body(writer, block.body, one.kind);
        continue;
      }
      writer.begin_array();
      for (const hcl::Block& item : body.blocks) {
        if (member(item.header, item.type, type).name == one.name) write_body(writer, item.body, one.kind.substr(1));
      }
      writer.end_array();
    }
    writer.end_object();
  }

  // Texts stay texts: "1" and 1 are the same to who writes a file, not to the API.
  static void write_value(json::Writer& writer, const hcl::Value& value, std::string_view kind) {
    if (value.is_mapping()) {
      writer.begin_object();
      for (const auto& [key, item] : value.mapping()) {
        writer.key(key);
        write_value(writer, item, kind.starts_with('{') ? kind.substr(1) : "a");
      }
      return writer.end_object();
    }
    if (value.is_sequence()) {
      writer.begin_array();
      for (const hcl::Value& item : value.sequence())
        write_value(writer, item, kind.starts_with('[') ? kind.substr(1) : "a");
      return writer.end_array();
    }
    const bool text = kind == "s" || kind == "*s";
    if (value.kind() == hcl::Kind::kString) return writer.text(value.string());
    if (value.kind() == hcl::Kind::kNumber)
      return text ? writer.text(value.number().text()) : writer.raw(value.number().text());
    if (value.kind() == hcl::Kind::kBool)
      return text ? writer.text(value.boolean() ? "true" : "false") : writer.boolean(value.boolean());
    writer.null();
  }

  hcl::Source source_;
  hcl::Diagnostics diagnostics_;
  hcl::Budget budget_;
  hcl::FunctionTable functions_;
};

}  // namespace

Result<std::string> read_spec(const SpecFile& file) {
  STEPPE_TRY(std::string text, read_input_file(file.path, kLongestSpec, Input::kText));
  if (!file.json) return SpecReader(file.path, text).read(file.type);
  STEPPE_TRY_VOID(read_api_data(text, file.type, DataUse::kJson).wrap(file.path));
  return text;
}

}  // namespace steppe::cli
