// `acl`: policies and the tokens that have them.
#include "agent/cli/acl/acl_commands.h"

#include <algorithm>
#include <format>

#include "agent/cli/acl/commands.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/codec.h"
#include "init/base/ids.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestPolicy = Bytes::mib(1);

std::string show_token(const gotemplate::Value& token) {
  const bool management = text_in(token, "Type") == "management";
  std::vector<Row> rows{{"Accessor ID", text_in(token, "AccessorID")},
                        {"Secret ID", text_in(token, "SecretID")},
                        {"Name", text_in(token, "Name")},
                        {"Type", text_in(token, "Type")},
                        {"Global", show_flag(flag_in(token, "Global"))},
                        {"Create Time", go_time(text_in(token, "CreateTime"))},
                        {"Expiry Time", go_time(text_in(token, "ExpirationTime"))},
                        {"Create Index", std::to_string(number_in(token, "CreateIndex"))},
                        {"Modify Index", std::to_string(number_in(token, "ModifyIndex"))},
                        {"Policies", management ? "n/a" : std::format("[{}]", joined_in(token, "Policies", " "))}};
  if (management) rows.push_back({"Roles", "n/a"});
  std::string out = key_values(rows);
  if (management) return out;
  std::vector<Row> roles{{"ID", "Name"}};
  for (const gotemplate::Value& role : list_in(token, "Roles"))
    roles.push_back({text_in(role, "ID"), text_in(role, "Name")});
  return out + "\n\nRoles\n" + (roles.size() == 1 ? "<none>" : table(roles));
}

std::string policy_path(const std::string& name) { return "/v1/acl/policy/" + http::percent_encode(name); }

std::string token_path(const std::string& accessor) { return "/v1/acl/token/" + http::percent_encode(accessor); }

// What -policy, -role-id and -role-name name takes the place of what the token had.
void link_token(const Flags& flags, schema::ACLToken& token) {
  if (flags.given("policy")) token.clear_policies();
  if (flags.given("role-id") || flags.given("role-name")) token.clear_roles();
  for (const std::string& policy : flags.list("policy")) token.add_policies(policy);
  for (const std::string& id : flags.list("role-id")) token.add_roles()->set_id(id);
  for (const std::string& name : flags.list("role-name")) token.add_roles()->set_name(name);
}

// The ids of a token that was made elsewhere: -accessor, and the secret in the file that the argument names.
Result<> bring_token(const Flags& flags, schema::ACLToken& token) {
  const auto wrong = [](std::string_view why) { return Error(Code::kInvalid, std::string(why)); };
  if (flags.words().size() > 1) return wrong("This command takes up to one argument");
  if (!flags.given("accessor"))
    return flags.words().empty() ? Result<>() : wrong("A SecretID file path was provided but -accessor was not set");
  if (flags.words().empty()) return wrong(R"(-accessor requires a SecretID supplied as a file path or "-" for stdin)");
  if (!Uuid::parse(flags.text("accessor")).ok()) return wrong("-accessor value must be a valid UUID");
  STEPPE_TRY(
      const std::string text,
      read_secret_file("the argument", flags.words()[0], kLongestPolicy, Input::kText).wrap("Error reading SecretID"));
  const std::string secret = bare_token(text);
  if (!Uuid::parse(secret).ok()) return wrong("SecretID must be a valid UUID");
  token.set_accessor_id(flags.text("accessor"));
  token.set_secret_id(secret);
  return {};
}

}  // namespace

int print_token(Context& context, const Flags& flags, const std::string& body) {
  const Result<gotemplate::Value> token = read_api_data(body, "ACLToken", data_use(context));
  if (!token.ok()) return fail(context, "reading the answer", token.error());
  if (flags.on("json")) return print_value(context, *token);
  context.ui().line(show_token(*token));
  return 0;
}

io::Task<int> acl_bootstrap(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes up to one argument");
  Result<std::string> secret = std::string();
  if (!flags.words().empty()) secret = read_secret_file("the argument", flags.words()[0], kLongestPolicy, Input::kText);
  if (!secret.ok()) co_return fail(context, "reading provided token", secret.error());
  *secret = bare_token(*secret);
  std::string body;
  if (!secret->empty()) {
    json::Writer writer(&body);
    writer.begin_object();
    writer.key("BootstrapSecret");
    writer.text(*secret);
    writer.end_object();
  }
  const Result<http::Response> done = co_await context.request("PUT", "/v1/acl/bootstrap", {}, std::move(body));
  if (!done.ok()) co_return fail(context, "bootstrapping", done.error());
  co_return print_token(context, flags, done->body);
}

io::Task<int> acl_policy_list(Context& context, const Flags& flags) {
  return print_list(context, flags, "listing ACL policies", "/v1/acl/policies", "[*ACLPolicyListStub",
                    {{"Name", "Name"}, {"Description", "Description"}}, "No policies found");
}

io::Task<int> acl_policy_info(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <name>");
  const Result<gotemplate::Value> policy = co_await get_data(context, policy_path(flags.words()[0]), {}, "ACLPolicy");
  if (!policy.ok()) co_return fail(context, "fetching info on ACL policy", policy.error());
  context.ui().line(key_values({{"Name", text_in(*policy, "Name")},
                                {"Description", text_in(*policy, "Description")},
                                {"CreateIndex", std::to_string(number_in(*policy, "CreateIndex"))},
                                {"ModifyIndex", std::to_string(number_in(*policy, "ModifyIndex"))}}));
  if (const gotemplate::Value& job = field(*policy, "JobACL"); !job.is_nil()) {
    context.ui().line("\n" + context.ui().bold("Associated Workload") + "\n" +
                      key_values({{"Namespace", text_in(job, "Namespace")},
                                  {"JobID", text_in(job, "JobID")},
                                  {"Group", text_in(job, "Group")},
                                  {"Task", text_in(job, "Task")}}));
  }
  context.ui().line("\n" + context.ui().bold("Rules") + "\n\n" + text_in(*policy, "Rules"));
  co_return 0;
}

io::Task<int> acl_policy_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes two arguments: <name> and <path>");
  const std::string& name = flags.words()[0];
  const Result<std::string> rules = read_input_file(flags.words()[1], kLongestPolicy, Input::kText);
  if (!rules.ok()) co_return usage(context, "Failed to read file: " + rules.error().message());
  if (flags.given("job") && context.options().space.empty())
    co_return usage(context, "-namespace is required if -job is set");
  for (const auto& [inner, outer] : {std::pair{"group", "job"}, {"task", "group"}}) {
    if (flags.given(inner) && !flags.given(outer))
      co_return usage(context, std::format("-{} is required if -{} is set", outer, inner));
  }
  std::string body;
  json::Writer writer(&body);
  writer.begin_object();
  for (const auto& [key, value] :
       {std::pair{"Name", name}, {"Description", flags.text("description")}, {"Rules", *rules}}) {
    writer.key(key);
    writer.text(value);
  }
  if (flags.given("job") || flags.given("namespace") || flags.given("group") || flags.given("task")) {
    writer.key("JobACL");
    writer.begin_object();
    for (const auto& [key, value] : {std::pair{"Namespace", context.options().space},
                                     {"JobID", flags.text("job")},
                                     {"Group", flags.text("group")},
                                     {"Task", flags.text("task")}}) {
      writer.key(key);
      writer.text(value);
    }
    writer.end_object();
  }
  writer.end_object();
  const Result<http::Response> done = co_await context.request("POST", policy_path(name), {}, std::move(body));
  if (!done.ok()) co_return fail(context, "writing ACL policy", done.error());
  context.ui().line(std::format("Successfully wrote \"{}\" ACL policy!", name));
  co_return 0;
}

io::Task<int> acl_policy_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <name>");
  const Result<http::Response> done = co_await context.request("DELETE", policy_path(flags.words()[0]), {});
  if (!done.ok()) co_return fail(context, "deleting ACL policy", done.error());
  context.ui().line(std::format("Successfully deleted {} policy!", flags.words()[0]));
  co_return 0;
}

io::Task<int> acl_token_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const std::string path = "/v1/acl/tokens";
  if (flags.on("json")) co_return co_await print_api(context, "listing ACL tokens", path, {}, "[*ACLTokenListStub");
  schema::ACLReply all;
  const Result<> listed = co_await context.get_into(path, {}, &all, "Tokens");
  if (!listed.ok()) co_return fail(context, "listing ACL tokens", listed.error());
  std::vector<Row> rows{{"Name", "Type", "Global", "Accessor ID", "Expired"}};
  for (const schema::ACLToken& token : all.tokens()) {
    const bool expired = token.expiration_time() != 0 && token.expiration_time() <= context.now_ns();
    rows.push_back({token.name(), token.type(), show_flag(token.global()), token.accessor_id(), show_flag(expired)});
  }
  context.ui().line(rows.size() == 1 ? "No tokens found" : table(rows));
  co_return 0;
}

io::Task<int> acl_token_self(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (context.options().token.empty())
    co_return usage(context, "No token present in the environment or set via the CLI flag");
  if (!Uuid::parse(context.options().token).ok()) {  // a task's identity, which is no token of the state
    schema::ACLReply own;
    const Result<> listed = co_await context.get_into("/v1/acl/policy/self", {}, &own, "Policies");
    if (!listed.ok() || own.policies().empty())
      co_return usage(context, "No ACL tokens, nor ACL policies attached to a workload identity found.");
    context.ui().line("No ACL token found: this is a workload identity, whose policies `acl policy self` lists.");
    co_return 0;
  }
  const Result<std::string> token = co_await context.get("/v1/acl/token/self");
  if (!token.ok()) co_return fail(context, "fetching self token", token.error());
  co_return print_token(context, flags, *token);
}

io::Task<int> acl_token_info(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <token_accessor_id>");
  const Result<std::string> token = co_await context.get(token_path(flags.words()[0]));
  if (!token.ok()) co_return fail(context, "fetching token", token.error());
  co_return print_token(context, flags, *token);
}

io::Task<int> acl_token_create(Context& context, const Flags& flags) {
  schema::ACLToken token;
  if (const Result<> brought = bring_token(flags, token); !brought.ok())
    co_return misused(context, brought.error().message());
  token.set_name(flags.text("name"));
  token.set_type(flags.text("type", "client"));
  token.set_global(flags.on("global"));
  link_token(flags, token);
  if (flags.given("ttl")) {
    const Result<Duration> ttl = parse_duration(flags.text("ttl"));
    if (!ttl.ok()) co_return usage(context, "Failed to parse TTL as time duration: " + ttl.error().message());
    token.set_expiration_ttl(std::to_string(ttl->count()));
  }
  // A token may name a policy that is written later; mostly it is a typing error.
  for (const std::string& policy : flags.list("policy")) {
    const Result<std::string> known = co_await context.get(policy_path(policy));
    if (!known.ok() && known.error().code() == Code::kNotFound)
      context.ui().warn(
          std::format("Warning: there is no policy {} yet. The token gets its rights once you apply it.", policy));
    else if (!known.ok())
      context.ui().warn(std::format("Error fetching info on {} policy: {}", policy, known.error().message()));
  }
  const Result<http::Response> done = co_await context.request("PUT", "/v1/acl/token", {}, schema::write_json(token));
  if (!done.ok()) co_return fail(context, flags.given("accessor") ? "uploading token" : "creating token", done.error());
  co_return print_token(context, flags, done->body);
}

io::Task<int> acl_token_update(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <token_accessor_id>");
  const std::string path = token_path(flags.words()[0]);
  schema::ACLToken token;
  const Result<> known = co_await context.get_into(path, {}, &token);
  if (!known.ok()) co_return fail(context, "fetching token", known.error());
  token.set_name(flags.text("name", token.name()));
  token.set_type(flags.text("type", token.type()));
  if (token.type() == "management") {
    token.clear_policies();
    token.clear_roles();
  }
  link_token(flags, token);
  const Result<http::Response> done = co_await context.request("PUT", path, {}, schema::write_json(token));
  if (!done.ok()) co_return fail(context, "updating token", done.error());
  co_return print_token(context, flags, done->body);
}

io::Task<int> acl_policy_self(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::ACLReply own;
  if (Uuid::parse(context.options().token).ok()) {  // a task's identity is no token of the state
    const Result<> known = co_await context.get_into("/v1/acl/token/self", {}, own.mutable_token());
    if (!known.ok()) co_return fail(context, "fetching token", known.error());
  }
  if (own.token().type() == "management" && !flags.on("json")) {
    context.ui().line("This is a management token. No individual policies are assigned.");
    co_return 0;
  }
  const std::string path = "/v1/acl/policy/self";
  if (flags.on("json")) co_return co_await print_api(context, "fetching policies", path, {}, "[*ACLPolicyListStub");
  const Result<> listed = co_await context.get_into(path, {}, &own, "Policies");
  if (!listed.ok()) co_return fail(context, "fetching policies", listed.error());
  std::vector<Row> rows{{"Name", "Job ID", "Group Name", "Task Name"}};
  for (const schema::ACLPolicy& policy : own.policies()) {
    Row& row = rows.emplace_back(Row{policy.name()});
    for (const std::string* part : {&policy.job().job_id(), &policy.job().group(), &policy.job().task()})
      row.push_back(!policy.has_job() ? "<unavailable>" : part->empty() ? "<not specified>" : *part);
  }
  context.ui().line(rows.size() == 1 ? "No policies found." : table(rows));
  co_return 0;
}

io::Task<int> acl_token_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <token_accessor_id>");
  const Result<http::Response> done = co_await context.request("DELETE", token_path(flags.words()[0]), {});
  if (!done.ok()) co_return fail(context, "deleting token", done.error());
  context.ui().line(std::format("Token {} successfully deleted", flags.words()[0]));
  co_return 0;
}

}  // namespace steppe::cli
