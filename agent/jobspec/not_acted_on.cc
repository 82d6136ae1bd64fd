#include "agent/jobspec/not_acted_on.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/lib/gotemplate/providers.h"
#include "agent/lib/gotemplate/render.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::jobspec {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// What is kept and shown, but not done yet. A row leaves this list in the change that makes its key work.
struct Waiting {
  std::string_view message, field;
  std::string_view key;  // as the job file says it
};
constexpr Waiting kWaiting[] = {
    {"Job", "multiregion", "multiregion"},
    {"Consul", "partition", "partition"},
    {"Service", "identity", "identity"},
    {"Consul", "namespace", "namespace"},
};

// Texts of which only these values are acted on.
struct Limited {
  std::string_view message, field;
  std::string_view key;
  std::string_view known;  // separated by spaces
};
constexpr Limited kLimited[] = {
    {"Job", "type", "type", "service batch system sysbatch"},
    {"Task", "driver", "driver", "docker podman exec raw_exec java qemu connect mock mock_driver"},
    {"Service", "kind", "kind", ""},
    {"Secret", "provider", "provider", "nomad vault"},
};

bool is_set(const Message& message, const FieldDescriptor& field) {
  const auto* reflection = message.GetReflection();
  if (field.is_repeated()) return reflection->FieldSize(message, &field) > 0;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL: return reflection->GetBool(message, &field);
    case FieldDescriptor::CPPTYPE_INT64: return reflection->GetInt64(message, &field) > 0;  // -1: as it comes
    case FieldDescriptor::CPPTYPE_STRING: return !reflection->GetString(message, &field).empty();
    default: return reflection->HasField(message, &field);
  }
}

// What of an artifact's source no client fetches (client/artifact_plan.h), without what may be secret; empty when all is
// well, or known only on the node.
std::string foreign_source(std::string_view source) {
  if (source.empty() || source.contains("${")) return {};
  const size_t colon = source.find("://");
  const std::string scheme = colon == source.npos ? "" : lower(source.substr(0, colon));
  for (const char* start : {"git::http", "git::git://", "git://", "s3::", "s3://", "github.com/", "git::github.com/",
                            "gitlab.com/", "bitbucket.org/", "steppe://", "hf://"}) {
    if (source.starts_with(start) && !source.contains("sshkey=")) return {};
  }
  if (source.substr(0, source.find('/')).ends_with(".amazonaws.com")) return {};
  if (scheme != "http" && scheme != "https" && scheme != "file" && !source.starts_with('/')) {
    const size_t head = source.find_first_not_of(":/@", source.find_first_of(":/@?"));
    return std::format("{}...", source.substr(0, head));
  }
  // A folder in an archive.
  source = source.substr(0, source.find('?'));
  const size_t inner = source.find("//", colon == source.npos ? 0 : colon + 3);
  return inner == source.npos ? "" : std::format("...{}", source.substr(inner));
}

class Finder {
 public:
  std::vector<std::string> found;

  void visit(const Message& message, const std::string& path) {
    const auto* reflection = message.GetReflection();
    std::string_view type = message.GetDescriptor()->name();
    std::vector<const FieldDescriptor*> fields;
    reflection->ListFields(message, &fields);
    if (type == "Template") check_template(static_cast<const schema::Template&>(message), path);
    if (type == "TaskArtifact") check_artifact(static_cast<const schema::TaskArtifact&>(message), path);
    if (type == "Resources") check_numa(static_cast<const schema::Resources&>(message), path);
    for (const FieldDescriptor* field : fields) {
      if (is_waiting(type, *field, message, path)) continue;
      check_limited(type, *field, message, path);
      if (field->is_map()) visit_map(message, *field, path);
      if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE || field->is_map()) continue;
      int count = field->is_repeated() ? reflection->FieldSize(message, field) : 1;
      for (int i = 0; i < count; ++i) {
        const Message& inner = field->is_repeated() ? reflection->GetRepeatedMessage(message, field, i)
                                                    : reflection->GetMessage(message, field);
        visit(inner, inner_path(inner, *field, path));
      }
    }
  }

 private:
  // A map's entries are messages of a key and a value, in nobody's order: by key here.
  void visit_map(const Message& message, const FieldDescriptor& field, const std::string& path) {
    const FieldDescriptor* key = field.message_type()->map_key();
    const FieldDescriptor* value = field.message_type()->map_value();
    if (value->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE || key->cpp_type() != FieldDescriptor::CPPTYPE_STRING)
      return;
    if (value->message_type()->name() == "Value") return;  // a driver's configuration has no blocks of the job
    std::map<std::string, const Message*> entries;
    const auto* reflection = message.GetReflection();
    for (int i = 0; i < reflection->FieldSize(message, &field); ++i) {
      const Message& entry = reflection->GetRepeatedMessage(message, &field, i);
      entries.emplace(entry.GetReflection()->GetString(entry, key), &entry.GetReflection()->GetMessage(entry, value));
    }
    const bool volumes = value->message_type()->name() == "VolumeRequest";
    for (const auto& [name, inner] : entries)
      visit(*inner, join(path, std::format("{} {}", volumes ? "volume" : field.name(), name)));
  }

  static std::string join(const std::string& path, std::string_view what) {
    return path.empty() ? std::string(what) : (path + " > ").append(what);
  }

  static std::string inner_path(const Message& inner, const FieldDescriptor& field, const std::string& path) {
    std::string_view type = inner.GetDescriptor()->name();
    if (type == "TaskGroup")
      return join(path, std::format("group {}", static_cast<const schema::TaskGroup&>(inner).name()));
    if (type == "Task") return join(path, std::format("task {}", static_cast<const schema::Task&>(inner).name()));
    if (type == "Service") return join(path, "service");
    if (type == "NetworkResource") return join(path, "network");
    if (type == "Template") return join(path, "template");
    if (type == "TaskArtifact") return join(path, "artifact");
    if (type == "VolumeMount") return join(path, "volume_mount");
    return join(path, field.name());
  }

  void add(std::string text) {
    if (found.empty() || found.back() != text) found.push_back(std::move(text));
  }

  bool is_waiting(std::string_view type, const FieldDescriptor& field, const Message& message,
                  const std::string& path) {
    for (const Waiting& row : kWaiting) {
      if (row.message != type || row.field != field.name()) continue;
      if (is_set(message, field)) add(join(path, row.key));
      return true;
    }
    return false;
  }

  void check_template(const schema::Template& entry, const std::string& path) {
    gotemplate::Options options;
    if (!entry.left_delim().empty()) options.left = entry.left_delim();
    if (!entry.right_delim().empty()) options.right = entry.right_delim();
    const auto calls = gotemplate::find_calls(entry.embedded_tmpl(), options);
    if (!calls.ok()) return add(join(path, calls.error().message()));
    for (const gotemplate::Call& call : *calls) {
      if (gotemplate::provider_of(call.function).empty()) {
        if (!gotemplate::is_task_function(call.function))
          add(join(path, std::format("function \"{}\"", call.function)));
        continue;
      }
      add(join(path, call.argument.empty() ? call.function : std::format("{} \"{}\"", call.function, call.argument)));
    }
  }

  void check_artifact(const schema::TaskArtifact& artifact, const std::string& path) {
    if (const std::string source = foreign_source(artifact.getter_source()); !source.empty())
      add(join(path, std::format("source = \"{}\"", source)));
  }

  void check_numa(const schema::Resources& resources, const std::string& path) {
    if (resources.has_numa() && resources.cores() == 0) add(join(path, "numa without cores"));
  }

  void check_limited(std::string_view type, const FieldDescriptor& field, const Message& message,
                     const std::string& path) {
    for (const Limited& row : kLimited) {
      if (row.message != type || row.field != field.name()) continue;
      std::string value = message.GetReflection()->GetString(message, &field);
      bool known = (" " + std::string(row.known) + " ").contains(" " + value + " ") || value.empty();
      if (!known) add(join(path, std::format("{} = \"{}\"", row.key, value)));
    }
  }
};

}  // namespace

std::vector<std::string> not_yet_acted_on(const schema::Job& job) {
  Finder finder;
  finder.visit(job, "");
  return std::move(finder.found);
}

}  // namespace steppe::jobspec
