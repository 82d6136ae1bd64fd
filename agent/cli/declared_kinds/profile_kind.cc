// Machine profiles. Their secrets are variables in the folder, and "(hidden)" in the servers' answers.
#include "agent/cli/declared_kinds/profile_kind.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/model/advice/command_line.h"
#include "init/base/text.h"
#include "init/machine/desktop_text.h"
#include "init/machine/document_edits.h"
#include "init/machine/secret_settings.h"

namespace steppe::cli::declared::kinds {
namespace {

using Replacement = Result<std::optional<std::string>>;
using SecretValues = std::map<SecretRef, std::string>;

constexpr size_t kMaxMachinesNamed = 20;

// Notes each variable in `values`. One that was not there is written as "(hidden)", for which the servers keep theirs.
Result<std::string> with_values(const hcl::Source& source, SecretValues& values) {
  return edit_values(source, hcl::Dialect::kHcl2, [&](const std::string&, const hcl::Expr& value) -> Replacement {
    if (!is_variable_call(value)) return std::nullopt;

    STEPPE_TRY(const VariableCall call, VariableCall::parse(value));
    return machine::hcl_text(
        values.try_emplace({call.space, call.path, call.item}, machine::kHiddenContent).first->second);
  });
}

Result<std::string> with_variables(const std::string& name, const std::string& text) {
  const hcl::Source source{name, text};
  std::map<std::string, int> seen;
  return edit_values(source, hcl::Dialect::kHcl2, [&](std::string item, const hcl::Expr& value) -> Replacement {
    if (source.slice(value.range) != machine::hcl_text(machine::kHiddenContent)) return std::nullopt;

    std::ranges::replace_if(item, [](unsigned char c) { return c >= 0x80 || std::isalnum(c) == 0; }, '_');
    item.erase(std::ranges::unique(item, [](char a, char b) { return a == '_' && b == '_'; }).begin(), item.end());
    if (const int number = ++seen[item]; number > 1) item += std::format("__{}", number);
    return VariableCall::for_export({"profile", name}, item).text();
  });
}

std::string without_secrets(const std::string& text) {
  return machine::hide_secret_settings(machine::hide_secrets(text));
}

Result<Object> profile_of(const hcl::Source& source) {
  SecretValues values;
  STEPPE_TRY(const std::string hidden, with_values(source, values));

  hcl::Diagnostics none;
  const hcl::Body body = hcl::parse_body(source, none);
  const auto header = std::ranges::find(body.blocks, "profile", &hcl::Block::type);
  if (header == body.blocks.end() || header->labels.size() != 1)
    return {Code::kInvalid, source.name + R"(: expected a block profile "NAME" { ... })"};

  Json request = json_with("Text", json_text(source.text));
  slot(request, "File").set_text(source.name);
  slot(request, "Name").set_text(header->labels[0].text);
  for (const hcl::Block& block : header->body.blocks) {
    if (const hcl::Attribute* job = block.body.find("check_job"))
      slot(request, "CheckJob") = json_text(source.slice(job->expr->range));
  }

  Object object;
  object.name = header->labels[0].text;
  object.fields["text"] = without_secrets(hidden);
  object.data = request;
  for (const auto& entry : values) object.secrets.push_back(entry.first);
  return object;
}

Json newest_version(const Json& status) {
  const std::vector<Json> versions = items_at(status, "Profile.Versions");
  return versions.empty() ? Json() : versions.back();
}

io::Task<Result<Objects>> list_profiles(Session& session) {
  STEPPE_CO_TRY(const Json all, co_await fetch_json(session, "/v1/profiles"));
  constexpr std::string_view kText = "/v1/profile/{Profile.Name}/text";
  const Context::ReadAhead ahead = co_await fetch_ahead(session, kText, items_at(all, ""));

  Objects objects;
  for (const Json& status : all.list().items()) {
    if (at(status, "Profile.Deleted").boolean()) continue;

    const std::string& name = at(status, "Profile.Name").text();
    STEPPE_CO_TRY(const Json stored, co_await fetch_json(session, route_of(kText, status)));
    STEPPE_CO_TRY(const std::string text, with_variables(name, at(stored, "Text").text()));
    STEPPE_CO_TRY(objects.emplace_back(), profile_of({name, text}));
    objects.back().index = at(newest_version(status), "Version").integer();
  }
  co_return objects;
}

Result<Objects> read_profiles(Context&, Folder& folder) {
  Objects objects;
  for (const std::string& path : folder.below("profiles", ".hcl")) {
    STEPPE_TRY(const std::string text, folder.read_source(path));
    STEPPE_TRY(objects.emplace_back(), profile_of({path, machine::from_desktop_editor(text)}));
    objects.back().origin = path;
  }
  return objects;
}

Step write_profiles(Session&, const Objects& objects, Export& out) {
  for (const Object& object : objects)
    out.files[std::format("profiles/{}.hcl", file_name_of(object.name))] = at(declaration(&object), "Text").text();
  co_return Result<>();
}

struct ProfileRequest {
  Json body;
  std::vector<SecretRef> missing;
};

io::Task<Result<ProfileRequest>> profile_request(Session& session, const Object& wanted) {
  ProfileRequest request{.body = declaration(&wanted)};
  SecretValues values;
  for (const SecretRef& secret : wanted.secrets) {
    Result<std::string> value = co_await read_secret(session, secret);
    if (value.ok()) values[secret] = *std::move(value);
    else if (value.error().code() == Code::kNotFound) request.missing.push_back(secret);
    else co_return value.error();
  }

  STEPPE_CO_TRY(const std::string text, with_values({wanted.origin, at(request.body, "Text").text()}, values));
  if (without_secrets(text) != wanted.fields.at("text"))
    co_return Error(Code::kInvalid, "a variable stands for a value that the API would show: write that value itself");
  slot(request.body, "Text").set_text(text);
  co_return request;
}

void describe_profile_plan(const Json& plan, Change& change) {
  for (const Json& one : items_at(plan, "Differences")) {
    const std::string& key = at(one, "Key").text();
    const std::string& before = at(one, "Before").text();
    const std::string& after = at(one, "After").text();
    if (before.empty() || after.empty())
      change.details.push_back(std::format("{} {} = {}{}", before.empty() ? '+' : '-', key, before, after));
    else change.details.push_back(std::format("~ {} = {} => {}", key, before, after));
  }

  for (const auto& [state, verb] : {std::pair{"reboot", "reboots"},
                                    {"restart", "restarts the agent of"},
                                    {"live", "changes without a reboot"},
                                    {"blocked", "is blocked on"}}) {
    std::vector<std::string> names;
    for (const Json& machine : at(plan, "Machines").list().items()) {
      if (at(machine, "State").text() == state) names.push_back(at(machine, "Name").text());
    }

    const size_t count = names.size();
    if (count == 0) continue;
    names.resize(std::min(count, kMaxMachinesNamed));
    change.effects.push_back(std::format("{} {} machine{}: {}{}", verb, count, count == 1 ? "" : "s", join(names, ", "),
                                         count > names.size() ? ", ..." : ""));
  }
  change.notes = texts_at(plan, "Warnings");
}

bool waits_for_check_job(const Session& session, const Object& wanted) {
  return std::ranges::any_of(session.to_create, [&](const Key& key) {
    return key.kind == "job" && machine::hcl_text(key.name) == at(declaration(&wanted), "CheckJob").text();
  });
}

// The servers compare, because only they have the secrets. Comments and layout are no difference.
Step plan_profile(Session& session, Change& change) {
  if (change.wanted == nullptr) co_return Result<>();

  STEPPE_CO_TRY(const ProfileRequest request, co_await profile_request(session, *change.wanted));
  const bool has_hidden_values = change.live != nullptr && change.live->secrets.size() >= request.missing.size();
  if (has_hidden_values) change.kept_secrets = request.missing;
  if ((!request.missing.empty() && !has_hidden_values) || waits_for_check_job(session, *change.wanted)) {
    change.effects.emplace_back("may reboot machines: the servers can tell once its variables and its check job exist");
    co_return Result<>();
  }

  STEPPE_CO_TRY(const Json plan, co_await put_json(session, "/v1/profiles/plan", request.body));
  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, route_of("/v1/profile/{Name}", request.body)));
  const bool has_failed = at(newest_version(status), "Status").text() == "failed";

  // Sending a failed version again would reboot its machines at each `apply`.
  const bool is_same = has_failed ? change.action == Action::kNone : items_at(plan, "Differences").empty();
  if (change.live != nullptr) change.action = is_same ? Action::kNone : Action::kUpdate;

  change.details.clear();
  if (change.action != Action::kNone) describe_profile_plan(plan, change);
  else if (has_failed) change.notes.emplace_back("this version has failed: any change of its file tries it again");
  co_return Result<>();
}

Step apply_profile(Session& session, const Change& change) {
  STEPPE_CO_TRY(const ProfileRequest request, co_await profile_request(session, *change.wanted));
  STEPPE_CO_TRY_VOID(co_await put_json(session, "/v1/profiles", request.body));
  co_return Result<>();
}

io::Task<Result<std::string>> pending_profile(Session& session, const Object& wanted) {
  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, route_of("/v1/profile/{Name}", declaration(&wanted))));
  if (at(status, "Moving").boolean()) co_return describe_profile_update(status);

  const bool has_failed = at(newest_version(status), "Status").text() == "failed";
  if (!has_failed && is_absent(at(status, "Counts.blocked"))) co_return "";
  co_return Error(Code::kInvalid, std::format("{}: see {}", has_failed ? "it has failed" : "a machine is blocked",
                                              CommandLine("machine profile status").operand(wanted.name).quoted()));
}

}  // namespace

std::string describe_profile_update(const Json& status) {
  for (const Json& machine : at(status, "Machines").list().items()) {
    if (at(machine, "State").text() != "updating") continue;
    return std::format("machine {} is being updated: {}", at(machine, "Name").text(), at(machine, "Reason").text());
  }
  return "its machines wait for their update";
}

// It comes after the jobs, one of which may be its check job.
Kind profile_kind() {
  return {.name = "profile",
          .stage = Stage::kLast,
          .list = list_profiles,
          .read = read_profiles,
          .write = write_profiles,
          .plan = plan_profile,
          .apply = apply_profile,
          .pending = pending_profile};
}

}  // namespace steppe::cli::declared::kinds
