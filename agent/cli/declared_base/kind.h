#pragma once

#include <any>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/core/consent.h"
#include "agent/cli/core/context.h"
#include "agent/cli/declared_base/folder.h"
#include "agent/schema/folders.pb.h"

// What `cluster export`, `plan` and `apply` need to know about one kind of declaration. References that a kind's
// functions take stay valid until their task has ended.
namespace steppe::cli::declared {

// One item of a variable, which holds a secret that no file may hold.
struct SecretRef {
  std::string space = "default";
  std::string path;
  std::string item;  // "": only the variable has to exist

  auto operator<=>(const SecretRef&) const = default;
};

struct Key {
  std::string kind;  // Kind::name
  std::string space;  // "" for a kind without namespaces
  std::string name;  // "" for a kind of which a cluster has one

  auto operator<=>(const Key&) const = default;
};
// `job "web" in namespace "shop"`, `policy "ops"`, `ingress`.
std::string describe(const Key& key);
// The servers compare, submit and await jobs. The other kinds are compared by their fields.
inline bool is_job(const Key& key) { return key.kind == "job"; }

// An object's canonical form, by the file's words, with defaults filled in. It is printed and digested, so it holds no
// secret and nothing that changes by itself. A value of several lines is shown as a difference of lines.
using Fields = std::map<std::string, std::string>;

// The values of a job's input variables, or the lines of a project's .env.
using Inputs = std::map<std::string, std::string>;

// A declaration, read from the folder or from the cluster.
struct Object {
  std::string space;
  std::string name;
  Fields fields;
  std::any data;  // the kind's own type
  std::vector<SecretRef> secrets;  // needed to write it

  std::string origin;  // from the folder: "policies/ops.hcl", "cluster.hcl:12"
  std::vector<Key> needs;  // from the folder: must be declared or exist. Its own namespace is implied.
  uint64_t index = 0;  // from the cluster: the modify index, or 0 if there is none that only writes raise
  uint64_t create_index = 0;  // from the cluster, if known: tells the folder's object from a later one of its name
  std::string_view sort = {};  // from the folder: what it is pruned as, if that is not its kind
};
using Objects = std::vector<Object>;
inline constexpr std::string_view kProjectSort = "Compose project";

enum class Action : uint8_t { kNone, kCreate, kUpdate, kRemove };

struct Change {
  Action action = Action::kNone;
  const Object* wanted = nullptr;  // null for kRemove
  const Object* live = nullptr;  // null for kCreate

  std::vector<std::string> details;  // lines of the difference, filled from the fields
  std::vector<std::string> effects;  // "reboots 3 machines: a, b, c"
  schema::Harms harms;  // which need consent
  std::vector<std::string> notes;  // shown also for kNone, and no drift
  std::vector<std::string> lacks;  // rights that the token needs for it
  std::vector<SecretRef> kept_secrets;  // those of `wanted->secrets` whose present values will do
  std::string kept_because;  // set to refuse a kRemove: "your token uses it"
  std::string failure;  // why the declared version does not run. It is not sent again.
  bool is_unseen = false;  // The token cannot compare it.

  const Object& object() const { return wanted != nullptr ? *wanted : *live; }
};

// What one run of a command shares among the kinds.
struct Session {
  Context& context;
  bool is_nomad = false;  // only in an export
  std::vector<std::string> public_inputs = {};  // only in an export: the patterns of -public
  schema::FolderRequest options = {};  // of each request to /v1/folder/
  std::map<Key, const Object*> declared = {};  // the whole folder
  std::map<Key, schema::FolderObject> sent = {};  // the same as the servers have judged it
  std::map<Key, schema::FolderVerdict> verdicts = {};
  std::map<Key, Inputs> secret_inputs = {};
  std::vector<schema::FolderObject> unsent = {};  // jobs to submit, and news for the record
  std::set<Key> to_create = {};  // declared, and absent when the plan was made
  std::set<Key> to_update = {};  // among the objects that are planned so far
  std::vector<std::string> reminders = {};  // the last lines of a plan or an apply, also of one that fails
};

// The value, for Kind::apply and for comparing. kNotFound if the variable or its item is missing.
io::Task<Result<std::string>> read_secret(Session& session, SecretRef secret);

// Kinds are applied in this order, and pruned in the opposite one. Within a stage the table's order holds.
enum class Stage : uint8_t { kSettings, kTenancy, kAccess, kMachines, kStorage, kServices, kJobs, kLast };

struct Kind {
  std::string_view name;  // "namespace", "node pool", "job". Stored in records and plans: never rename one.
  Stage stage = Stage::kLast;
  bool in_nomad = false;
  bool is_never_listed = false;  // by a plan, which uses `find`: the cluster may have many more than the folder

  // All that the cluster has. A plan asks only for kinds that the folder declares, needs or has made.
  io::Task<Result<Objects>> (*list)(Session&) = nullptr;
  // What the folder declares, with every check that needs no cluster. The engine refuses duplicates.
  Result<Objects> (*read)(Context&, Folder&) = nullptr;
  // Adds the files of the listed objects, which come sorted. May pass over built-in ones.
  io::Task<Result<>> (*write)(Session&, const Objects&, Export&) = nullptr;
  // Called for every change, also kNone, and changes nothing in the cluster. Fills in effects and harms, and
  // may correct `action` and `details` where equal fields do not decide. An error stops the plan.
  io::Task<Result<>> (*plan)(Session&, Change&) = nullptr;
  // kCreate or kUpdate, by check-and-set on `live->index` where the API has it.
  io::Task<Result<>> (*apply)(Session&, const Change&) = nullptr;

  // The others may be null.

  // Adds what the servers need to judge the object, or the folder's jobs beside it.
  io::Task<Result<>> (*declare)(Session&, const Object& wanted, schema::FolderObject&) = nullptr;
  // Null: never pruned.
  io::Task<Result<>> (*remove)(Session&, const Change&) = nullptr;
  // Asked for each declared object after all writes, until it returns "". Else it returns what it waits for. An error
  // means that waiting is of no use.
  io::Task<Result<std::string>> (*pending)(Session&, const Object& wanted) = nullptr;
  // The one object as `list` gives it, or none. Without it the check before each write lists the kind again.
  io::Task<Result<Objects>> (*find)(Session&, const Key&) = nullptr;
};

}  // namespace steppe::cli::declared
