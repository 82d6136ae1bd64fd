#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/declared_blocks/block_reader.h"
#include "agent/cli/declared_kinds/json_calls.h"

// Makes a Kind of a few routes and a list of keys. A declaration is the JSON of the request that writes it.
namespace steppe::cli::declared::kinds {

using Blocks = std::vector<Block>;

// For a kind whose files an existing command reads.
struct FileFormat {
  const BlockKeys& (*keys)() = nullptr;
  Result<Blocks> (*read)(Folder&) = nullptr;
  void (*write)(const Json&, Export&) = nullptr;
};

struct ApiKind {
  std::string_view name;
  Stage stage = Stage::kLast;
  bool in_nomad = false;

  std::string_view block;  // its type in cluster.hcl
  FileFormat file;  // instead
  std::string_view named_by;  // members, with spaces between them; "" if a cluster has one
  std::string_view space_in;

  // Routes, in the form of route_of().
  std::string_view list;
  std::string_view rows;  // the member of that answer which has the list, or the one object
  std::string_view detail;  // for a list of stubs
  std::string_view put;
  std::string_view remove;  // "": never pruned
  std::string_view carried;  // members that a write takes over from the present object

  // All of these may be null.
  io::Task<Result<Rows>> (*fetch)(Session&) = nullptr;  // instead of `list`
  Json (*declaration_of)(const Json& row) = nullptr;  // absent: the row is none
  bool (*is_built_in)(const Json&) = nullptr;  // and so not exported
  std::string (*left_out)(const Json&) = nullptr;
  Result<> (*validate)(Json&) = nullptr;  // what the folder says, beyond single keys
  std::vector<Key> (*needs)(const Json&) = nullptr;
  void (*align)(Json& wanted, const Json& live) = nullptr;  // takes the live spelling of what means the same
  bool (*keeps_secrets)(const Json& wanted, const Json& live) = nullptr;  // if a write has `kept_secret` for them
  std::string_view kept_secret;
  Step (*check)(Session&, Change&) = nullptr;  // ends its plan
  void (*prepare)(Json& body) = nullptr;
  // The request to `put` that changes nothing, and is answered by Harms or a Refusal.
  Json (*plan_request)(const Change&, Json body) = nullptr;
  Step (*send)(Session&, const Change&, Json body) = nullptr;  // instead of `put`
  io::Task<Result<std::string>> (*pending)(Session&, const Object&) = nullptr;
  Step (*declare)(Session&, const Object&, schema::FolderObject&) = nullptr;
};

// Absent for null.
const Json& declaration(const Object* object);

// The files below the directory that end in .hcl or .json.
std::vector<std::string> spec_files(const Folder& folder, std::string_view directory);
// Stands for a secret in an export.
Json secret_at(const std::vector<std::string>& path, std::string item);

io::Task<Result<Objects>> list_objects(const ApiKind& kind, Session& session);
io::Task<Result<Objects>> find_object(const ApiKind& kind, Session& session, Key key);
Result<Objects> read_objects(const ApiKind& kind, Folder& folder);
Step write_objects(const ApiKind& kind, const Objects& objects, Export& out);
Step plan_change(const ApiKind& kind, Session& session, Change& change);
Step apply_change(const ApiKind& kind, Session& session, const Change& change);

template <const ApiKind& kKind>
Kind kind_of() {
  Kind kind{.name = kKind.name, .stage = kKind.stage, .in_nomad = kKind.in_nomad};
  kind.list = [](Session& session) { return list_objects(kKind, session); };
  kind.read = [](Context&, Folder& folder) { return read_objects(kKind, folder); };
  kind.write = [](Session&, const Objects& objects, Export& out) { return write_objects(kKind, objects, out); };
  kind.plan = [](Session& session, Change& change) { return plan_change(kKind, session, change); };
  kind.apply = [](Session& session, const Change& change) { return apply_change(kKind, session, change); };
  kind.pending = kKind.pending;
  kind.declare = kKind.declare;

  if (!kKind.remove.empty()) kind.remove = kind.apply;
  if (!kKind.detail.empty() && !kKind.named_by.contains(' '))
    kind.find = [](Session& session, const Key& key) { return find_object(kKind, session, key); };
  return kind;
}

// The table's parts, each in the file of its name.
std::vector<Kind> safety_kinds();
std::vector<Kind> setting_kinds();
std::vector<Kind> tenancy_kinds();
std::vector<Kind> access_kinds();
std::vector<Kind> network_kinds();
std::vector<Kind> machine_kinds();
Kind host_volume_kind();
Kind csi_volume_kind();
Kind profile_kind();

}  // namespace steppe::cli::declared::kinds
