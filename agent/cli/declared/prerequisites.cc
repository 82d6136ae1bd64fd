#include "agent/cli/declared/prerequisites.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/declared_blocks/json_tree.h"
#include "agent/http/required_rights.h"
#include "agent/model/advice/command_line.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

// The token's rights on a variable, or with the path "" its capabilities.
io::Task<Result<std::vector<std::string>>> rights_of_token(Context& context, std::string space, std::string variable) {
  http::Query query = in_space(space);
  query.add("path", variable);
  Json rights;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/acl/rights", std::move(query), &rights));
  co_return texts_at(rights, variable.empty() ? "Capabilities" : "Variables");
}

class PrerequisiteCheck {
 public:
  explicit PrerequisiteCheck(Session& session) : session_(session) {}

  const Prerequisites& missing() const { return missing_; }

  io::Task<Result<>> add_call(Call call, std::string purpose) {
    const http::RequiredRights needed = http::required_rights(call.method, call.path);
    if (needed.any_of.empty()) co_return Result<>();

    const std::pair<std::string, std::string> scope{call.space.empty() ? "default" : call.space, needed.variable};
    if (!held_.contains(scope)) {
      STEPPE_CO_TRY(held_[scope], co_await rights_of_token(session_.context, scope.first, scope.second));
    }
    if (std::ranges::find_first_of(needed.any_of, held_[scope]) != needed.any_of.end()) co_return Result<>();

    std::string right = needed.any_of.front() == "management" ? "a management token" : join(needed.any_of, " or ");
    if (!needed.variable.empty()) right += " on the " + describe({"variable", scope.first, scope.second});
    missing_.rights.insert(std::format("{} needs {}", purpose, right));
    co_return Result<>();
  }

  io::Task<Result<>> add_step(const Step& step) {
    const Change& change = step.change;
    const bool is_written = change.action != Action::kNone;
    if (is_written) {
      for (const Call& call : change.calls) STEPPE_CO_TRY_VOID(co_await add_call(call, describe(step.key)));
      for (const std::string& lack : change.lacks) missing_.rights.insert(describe(step.key) + ": " + lack);
    }
    if (change.wanted == nullptr) co_return Result<>();

    for (const SecretRef& secret : change.wanted->secrets) {
      STEPPE_CO_TRY(const Presence presence, co_await look_for(secret));
      if (!is_written || std::ranges::contains(change.kept_secrets, secret)) continue;

      if (presence == Presence::kMissing) missing_.change_lacks_secret = true;
      if (presence == Presence::kHidden)
        STEPPE_CO_TRY_VOID(co_await add_call({"GET", "/v1/var/" + secret.path, secret.space}, describe(step.key)));
    }

    // A task may read what its job's submitter may not.
    for (const SecretRef& variable : change.task_reads) {
      STEPPE_CO_TRY(const Presence presence, co_await look_for(variable));
      if (is_written && presence == Presence::kMissing) missing_.task_lacks_variable = true;
    }
    co_return Result<>();
  }

 private:
  enum class Presence : uint8_t { kPresent, kMissing, kHidden };

  io::Task<Result<Presence>> look_for(const SecretRef& secret) {
    const Result<std::string> value = co_await read_secret(session_, secret);
    if (value.ok()) co_return Presence::kPresent;
    if (value.error().code() == Code::kDenied) co_return Presence::kHidden;
    if (value.error().code() != Code::kNotFound) co_return value.error();

    missing_.variables.insert(secret);
    const SecretRef whole{secret.space, secret.path, ""};
    const Result<std::string> found = co_await read_secret(session_, whole);
    if (found.ok()) missing_.incomplete.insert(whole);
    co_return Presence::kMissing;
  }

  Session& session_;
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> held_;
  Prerequisites missing_;
};

}  // namespace

io::Task<Result<Prerequisites>> check_prerequisites(Session& session, const Plan& plan,
                                                    const Declarations& declarations) {
  PrerequisiteCheck check(session);
  for (const Step& step : plan.steps) STEPPE_CO_TRY_VOID(co_await check.add_step(step));

  if (!declarations.folder_name.empty()) {
    Call call = plan.record.write_call();
    const std::string purpose =
        std::format("the folder's record, which is in the namespace {} unless -namespace names another,", call.space);
    STEPPE_CO_TRY_VOID(co_await check.add_call(call, purpose));
    call.method = "GET";
    STEPPE_CO_TRY_VOID(co_await check.add_call(call, purpose));
  }
  co_return check.missing();
}

void show_missing_variables(Context& context, const Prerequisites& missing) {
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> items;
  for (const SecretRef& secret : missing.variables)
    items[{secret.space, secret.path}].push_back(secret.item.empty() ? "KEY" : secret.item);
  if (items.empty()) return;

  context.ui().line(context.ui().bold("Missing variables:"));
  for (const auto& [variable, names] : items) {
    CommandLine command = missing.incomplete.contains({variable.first, variable.second, ""}) ? CommandLine("var patch")
                                                                                             : CommandLine("var put");
    command.in(variable.first).operand(variable.second);
    for (const std::string& name : names) command.operand(name + "=VALUE");
    context.ui().line("    " + command.text(context.program()));
  }
  context.ui().line("    A management token can store them before their namespace exists. In a script, add -out none.");
}

io::Task<Result<>> choose_record_space(Session& session, const Flags& flags, std::string folder) {
  const std::string page = std::format("{}{}/0", kRecordPrefix, folder);
  STEPPE_CO_TRY(const auto held, co_await rights_of_token(session.context, session.record_space, page));
  if (std::ranges::contains(held, "read") && !flags.given("namespace")) co_return Result<>();

  const std::string& own = session.context.options().space;
  session.record_space = own.empty() || own == "*" ? "default" : own;
  co_return Result<>();
}

io::Task<Result<bool>> has_management_token(Context& context) {
  STEPPE_CO_TRY(const std::vector<std::string> held, co_await rights_of_token(context, "default", ""));
  co_return std::ranges::contains(held, "management");
}

}  // namespace steppe::cli::declared
