#include "agent/changes/description.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/changes/fields.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/folders.pb.h"
#include "agent/schema/hosts.pb.h"
#include "agent/schema/operating.pb.h"
#include "init/base/text.h"

namespace steppe::changes {
namespace {

using endpoint::Message;
using Field = google::protobuf::FieldDescriptor;

constexpr size_t kLongestText = 400, kShortId = 8;
constexpr int kMostOfList = 8;

enum class Use : uint8_t {
  kNone,
  kName,      // a part of the object
  kOwnId,     // likewise, but servers may know a name for it
  kVariable,  // a part of the object, with rights of its own
  kKey,       // likewise
  kJob,
  kAlloc,
  kDeployment,
  kNode,
  kHolder,   // a message that has the object's name
  kDetail,   // "name=value"
  kSwitch,   // its name
  kMapKeys,  // parts of the object
  kCommand,  // the program, without arguments
};

struct NamedUse {
  Use use;
  std::string_view names;
  std::string_view methods = {};  // the start of their names; empty: all
};

constexpr NamedUse kUses[] = {
    {Use::kOwnId, "id"},
    {Use::kVariable, "variable_path"},
    {Use::kKey, "key", "KV."},
    {Use::kJob, "job_id target_job"},
    {Use::kAlloc, "alloc_id"},
    {Use::kDeployment, "deployment_id", "Deployment."},
    {Use::kNode, "node_id node_ids"},
    {Use::kName,
     "name image machine node nodes node_name service repository tag artifact folder key_id rollout_id task task_name "
     "instance path disk auth_method"},
    {Use::kName, "source destination", "Intention."},
    {Use::kName, "address", "Address."},
    {Use::kName, "address", "Operator."},
    {Use::kHolder,
     "job policy role method rule space quota pool volume volumes snapshots target token operations asks"},
    {Use::kDetail,
     "action role eligibility signal direction user port count version job_version backup_id target_node_id "
     "commit offset size"},
    {Use::kMapKeys, "meta", "NodeMeta."},
    {Use::kCommand, "cmd"},
};

Use use_of(const endpoint::Row& row, const Field& field) {
  if (field.cpp_type() == Field::CPPTYPE_BOOL) return Use::kSwitch;

  const bool is_message = field.cpp_type() == Field::CPPTYPE_MESSAGE;
  for (const NamedUse& one : kUses) {
    const bool fits_type =
        one.use == Use::kMapKeys ? field.is_map() : !field.is_map() && is_message == (one.use == Use::kHolder);
    const bool is_named = std::ranges::contains(split(one.names, ' '), std::string_view(field.name()));
    if (fits_type && is_named && row.name.starts_with(one.methods)) return one.use;
  }
  return Use::kNone;
}

using FieldUses = std::vector<std::pair<const Field*, Use>>;

const FieldUses& uses_of(endpoint::Method method) {
  static const std::vector<FieldUses> kByMethod = [] {
    std::vector<FieldUses> all;
    for (const endpoint::Row& row : endpoint::rows()) {
      const auto* type = endpoint::new_request(row.method)->GetDescriptor();
      FieldUses& uses = all.emplace_back();
      for (int i = 0; i < type->field_count(); ++i) {
        if (const Use use = use_of(row, *type->field(i)); use != Use::kNone) uses.emplace_back(type->field(i), use);
      }
    }
    return all;
  }();
  return kByMethod[static_cast<size_t>(method)];
}

// The first values of a field that is given, as text.
std::vector<std::string> texts_of(const Message& message, const Field& field) {
  const auto* reflection = message.GetReflection();
  if (field.is_repeated()) {
    std::vector<std::string> out;
    const int count = field.cpp_type() == Field::CPPTYPE_STRING ? reflection->FieldSize(message, &field) : 0;
    out.reserve(kMostOfList);
    for (int i = 0; i < std::min(count, kMostOfList); ++i)
      out.push_back(reflection->GetRepeatedString(message, &field, i));
    return out;
  }

  switch (field.cpp_type()) {
    case Field::CPPTYPE_STRING: return {reflection->GetString(message, &field)};
    case Field::CPPTYPE_INT64: return {std::to_string(reflection->GetInt64(message, &field))};
    case Field::CPPTYPE_UINT64: return {std::to_string(reflection->GetUInt64(message, &field))};
    case Field::CPPTYPE_UINT32: return {std::to_string(reflection->GetUInt32(message, &field))};
    default: return {};
  }
}

std::vector<const Message*> messages_of(const Message& message, const Field& field) {
  const auto* reflection = message.GetReflection();
  if (!field.is_repeated()) return {&reflection->GetMessage(message, &field)};

  std::vector<const Message*> out;
  for (int i = 0; i < std::min(reflection->FieldSize(message, &field), kMostOfList); ++i)
    out.push_back(&reflection->GetRepeatedMessage(message, &field, i));
  return out;
}

void add_name(schema::Change& change, std::string_view name) { add_word(*change.mutable_object(), name); }

void add_variable(schema::Change& change, std::string_view prefix, const std::string& path) {
  add_name(change, path);
  change.add_variables(std::string(prefix) + clipped(path));
}

void add_holder(const Message& holder, const Field& field, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  if (field.name() == "operations") return add_variable(change, "kv:", endpoint::text_field(holder, "key"));
  if (field.name() == "asks") return add_variable(change, "", endpoint::text_field(holder, "path"));
  if (field.name() == "job") {
    change.set_job_id(clipped(endpoint::text_field(holder, "id")));
    return add_name(change, change.job_id());
  }

  const std::string name = endpoint::text_field(holder, "name");
  if (!name.empty()) add_name(change, name);
  else if (field.name() != "token" && draft.object_id().empty())
    draft.set_object_id(endpoint::text_field(holder, "id"));

  const std::string space = endpoint::text_field(holder, "namespace");
  if (!space.empty() && field.name().starts_with("volume")) change.set_namespace_(clipped(space));
}

void add_text(Use use, const Field& field, const std::string& text, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  switch (use) {
    case Use::kOwnId: return draft.set_object_id(clipped(text));
    case Use::kVariable: return add_variable(change, "", text);
    case Use::kKey: return add_variable(change, "kv:", text);
    case Use::kAlloc: return draft.set_alloc_id(clipped(text));
    case Use::kDeployment: return draft.set_deployment_id(clipped(text));
    case Use::kNode: return draft.add_node_ids(clipped(text));
    case Use::kDetail: return add_word(*change.mutable_detail(), std::format("{}={}", field.name(), text));
    case Use::kJob: change.set_job_id(clipped(text)); [[fallthrough]];
    default: return add_name(change, text);
  }
}

void add_field(const Message& request, const Field& field, Use use, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  if (use == Use::kSwitch) {
    if (!field.is_repeated() && request.GetReflection()->GetBool(request, &field))
      add_word(*change.mutable_detail(), field.name());
  } else if (use == Use::kHolder) {
    for (const Message* holder : messages_of(request, field)) add_holder(*holder, field, draft);
  } else if (use == Use::kMapKeys) {
    for (const Message* entry : messages_of(request, field)) add_name(change, endpoint::text_field(*entry, "key"));
  } else if (use == Use::kCommand) {
    const std::string program = texts_of(request, field).at(0);
    add_word(*change.mutable_detail(), "program=" + program.substr(0, program.find_first_of(" =\t\n")));
  } else {
    for (const std::string& text : texts_of(request, field)) add_text(use, field, text, draft);
  }
}

std::string drain_in_words(const schema::NodeUpdateDrainRequest& request) {
  if (!request.has_drain_spec()) return "disable";

  const Duration deadline(request.drain_spec().deadline());
  if (deadline < Duration::zero()) return "force";
  return deadline == Duration::zero() ? "no deadline" : "deadline=" + format_duration(deadline);
}

// What these calls set is a switch, a number or a duration, and so no secret.
void add_settings(endpoint::Method method, const Message& request, std::string& detail) {
  if (method == endpoint::Method::kNodeUpdateDrain) {
    add_word(detail, drain_in_words(static_cast<const schema::NodeUpdateDrainRequest&>(request)));
  } else if (method == endpoint::Method::kBackupSetup) {
    if (!static_cast<const schema::BackupSetupRequest&>(request).keys().next_secret().empty())
      add_word(detail, "new-secret");
  } else if (method == endpoint::Method::kClusterSetSettings) {
    const auto& values = static_cast<const schema::ClusterSettingsRequest&>(request).values();
    for (const auto& [name, value] : std::map<std::string, std::string>(values.begin(), values.end())) {
      const bool is_plain = value == "on" || value == "off" || parse_uint(value).ok();
      add_word(detail, is_plain ? std::format("{}={}", name, value) : name);
    }
  }
}

std::string namespace_of(const endpoint::Row& row, const Message& request) {
  if (row.name.starts_with("KV.") || row.name.starts_with("Session.")) return "default";

  endpoint::Row asking = row;
  if (row.source == endpoint::NamespaceSource::kObject && row.name.contains("Volume."))
    asking.source = endpoint::NamespaceSource::kRequest;
  const std::string space = endpoint::request_space(asking, request);
  return space == "*" ? "" : clipped(space);
}

// These replies have the status 200 also when an index or a lock has kept the write from being made.
bool is_conflict(const Message& reply) {
  const auto* type = reply.GetDescriptor();
  if (type->name() == "VariableWriteReply")
    return reply.GetReflection()->GetInt64(reply, type->FindFieldByName("http_status")) == 409;
  if (type->name() == "KvWriteReply") return !is_given(reply, "done");
  if (type->name() == "KvTransactReply") return is_given(reply, "errors");
  if (type->name() == "AutopilotSetReply" || type->name() == "SchedulerSetConfigurationReply")
    return !is_given(reply, "updated");
  return false;
}

void add_token(const schema::ACLToken& token, schema::Change& change) {
  add_name(change, token.name());
  add_name(change, token.login());
  add_name(change, token.accessor_id().substr(0, kShortId));
  add_word(*change.mutable_detail(), "type=" + token.type());
  for (const std::string& policy : token.policies()) add_word(*change.mutable_detail(), "policy=" + policy);
  for (const auto& role : token.roles()) add_word(*change.mutable_detail(), "role=" + role.name());
}

}  // namespace

std::string clipped(std::string_view text) {
  std::string out(text.substr(0, kLongestText));
  if (std::ranges::all_of(out, [](char c) { return c >= ' ' && c <= '~'; })) return out;

  std::ranges::replace_if(out, [](unsigned char c) { return c < ' '; }, ' ');
  if (!is_utf8(out)) out = to_utf8(out);
  return out;
}

void add_word(std::string& text, std::string_view word) {
  if (word.empty() || text.size() >= kLongestText) return;
  if (!text.empty() && std::format(" {} ", text).contains(std::format(" {} ", word))) return;

  if (!text.empty()) text += ' ';
  text += clipped(word);
}

void describe_request(const endpoint::Row& row, const Message& request, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  change.mutable_action()->assign(row.name);
  change.set_namespace_(namespace_of(row, request));

  const auto* reflection = request.GetReflection();
  for (const auto& [field, use] : uses_of(row.method)) {
    const bool has_value =
        field->is_repeated() ? reflection->FieldSize(request, field) > 0 : reflection->HasField(request, field);
    if (has_value) add_field(request, *field, use, draft);
  }

  // The empty prefix is that of all keys.
  if (row.name.starts_with("KV.") && change.variables().empty()) change.add_variables("kv:");
  add_settings(row.method, request, *change.mutable_detail());
}

bool describe_reply(const Message& reply, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  if (is_conflict(reply)) {
    change.set_result("conflict");
    return false;
  }

  change.set_result("done");
  const auto* type = reply.GetDescriptor();
  if (type == schema::ACLReply::descriptor()) {
    const auto& made = static_cast<const schema::ACLReply&>(reply);
    if (made.has_token()) add_token(made.token(), change);
    if (made.has_rule()) add_name(change, made.rule().id().substr(0, kShortId));
  } else if (type == schema::JoinTokenReply::descriptor()) {
    add_name(change, static_cast<const schema::JoinTokenReply&>(reply).record().id());
  } else if (type == schema::AdminTokenReply::descriptor()) {
    add_name(change, static_cast<const schema::AdminTokenReply&>(reply).accessor_id().substr(0, kShortId));
    add_word(*change.mutable_detail(), "type=management");
  } else if (type->name() == "JobDispatchReply") {
    add_name(change, endpoint::text_field(reply, "dispatched_job_id"));
  }
  return true;
}

std::vector<schema::ChangeDraft> drafts_of_folder(const Message& reply, const schema::ChangeDraft& whole) {
  std::vector<schema::ChangeDraft> out;
  for (const schema::FolderVerdict& verdict : static_cast<const schema::FolderReply&>(reply).verdicts()) {
    if (verdict.state() != "submitted" && verdict.state() != "refused") continue;

    schema::Change& change = *out.emplace_back(whole).mutable_change();
    change.set_namespace_(clipped(verdict.key().namespace_()));
    change.set_object(clipped(verdict.key().name()));
    if (verdict.key().kind() == "job") change.set_job_id(change.object());
    if (verdict.state() == "submitted") continue;

    change.set_kind("refusal");
    change.set_result(verdict.harms().empty() ? "conflict" : "not confirmed");
  }
  return out;
}

}  // namespace steppe::changes
