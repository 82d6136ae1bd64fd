// `acl role`, `acl auth-method`, `acl binding-rule` and `login`.
#include <algorithm>
#include <format>

#include "agent/cli/acl/acl_commands.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/http/server.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/codec.h"
#include "init/base/ids.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using google::protobuf::Message;

constexpr Duration kBrowserComesWithin = std::chrono::minutes(10);

template <class Texts>
std::string with_commas(const Texts& texts) {
  return join({texts.begin(), texts.end()}, ",");
}

// Of a duration that is JSON's text.
std::string without_quotes(std::string json) {
  std::erase(json, '"');
  return json.empty() ? "0s" : json;
}

// key_values(), but a value of several lines, as keys in PEM are, keeps them.
std::string key_blocks(std::vector<Row> rows) {
  std::vector<std::string> rests;
  for (Row& row : rows) {
    const std::string whole(trim(row[1]));
    const std::vector<std::string_view> lines = split(whole, '\n');
    row[1] = lines[0];
    std::string& rest = rests.emplace_back();
    for (size_t i = 1; i < lines.size(); ++i) rest += "\n" + printable(lines[i]);
  }
  const std::string firsts = key_values(rows);
  const std::vector<std::string_view> lines = split(firsts, '\n');
  for (size_t i = 0; i < rests.size(); ++i) rests[i].insert(0, lines[i]);
  return join(rests, "\n");
}

// Without what is not set: to Nomad an empty "Region" in a login's body takes the place of the one of the request.
std::string login_body(const schema::ACLLoginRequest& request) {
  gotemplate::Map body =
      *read_api_data(schema::write_json(request, {.redact = false}), "", DataUse::kJson).value().map();
  std::erase_if(body.entries, [](const auto& entry) { return !entry.second.truth(); });
  return data_json(body);
}

Row row_of_role(const schema::ACLRole& role) {
  std::vector<std::string> names;
  for (const schema::ACLLink& link : role.policies()) names.push_back(link.name());
  std::ranges::sort(names);
  return {role.id(), role.name(), role.description(), join(names, ",")};
}

std::string describe_role(Ui&, const std::string& body) {
  schema::ACLRole role;
  (void)read_answer(body, &role);
  return key_values({{"ID", role.id()},
                     {"Name", role.name()},
                     {"Description", role.description()},
                     {"Policies", row_of_role(role).back()},
                     {"Create Index", std::to_string(role.create_index())},
                     {"Modify Index", std::to_string(role.modify_index())}});
}

std::string describe_method(Ui& ui, const std::string& body) {
  schema::ACLAuthMethod method;
  (void)read_answer(body, &method);
  const schema::ACLAuthConfig& config = method.config();
  const auto mappings = [](const auto& map) {
    std::vector<std::string> parts;
    for (const auto& [claim, name] : sorted(map)) parts.push_back(std::format("{{{}: {}}}", claim, name));
    return join(parts, "; ");
  };
  return key_values({{"Name", method.name()},
                     {"Type", method.type()},
                     {"Locality", method.token_locality()},
                     {"Max Token TTL", without_quotes(method.max_token_ttl())},
                     {"Token Name Format", method.token_name_format()},
                     {"Default", show_flag(method.is_default())},
                     {"Create Index", std::to_string(method.create_index())},
                     {"Modify Index", std::to_string(method.modify_index())}}) +
         "\n\n" + ui.bold("Auth Method Config") + "\n\n" +
         key_blocks({{"JWT Validation Public Keys", with_commas(config.public_keys())},
                     {"JWKS URL", config.jwks_url()},
                     {"OIDC Discovery URL", config.discovery_url()},
                     {"OIDC Client ID", config.client_id()},
                     {"OIDC Client Secret", config.client_secret()},
                     {"OIDC Enable PKCE", show_flag(config.pkce())},
                     {"OIDC Disable UserInfo", show_flag(config.no_user_info())},
                     {"OIDC Scopes", with_commas(config.scopes())},
                     {"Bound audiences", with_commas(config.audiences())},
                     {"Bound issuer", with_commas(config.issuers())},
                     {"Allowed redirects URIs", with_commas(config.redirect_uris())},
                     {"Discovery CA pem", with_commas(config.discovery_authorities())},
                     {"JWKS CA cert", config.jwks_authority()},
                     {"Signing algorithms", with_commas(config.algorithms())},
                     {"Expiration Leeway", without_quotes(config.expiration_leeway())},
                     {"NotBefore Leeway", without_quotes(config.not_before_leeway())},
                     {"ClockSkew Leeway", without_quotes(config.clock_skew_leeway())},
                     {"Claim mappings", mappings(config.claim_mappings())},
                     {"List claim mappings", mappings(config.list_claim_mappings())}});
}

std::string describe_rule(Ui&, const std::string& body) {
  schema::ACLBindingRule rule;
  (void)read_answer(body, &rule);
  schema::Value selector;
  selector.set_text(rule.selector());
  return key_values({{"ID", rule.id()},
                     {"Description", rule.description()},
                     {"Auth Method", rule.auth_method()},
                     {"Selector", schema::write_json(selector)},
                     {"Bind Type", rule.bind_type()},
                     {"Bind Name", rule.bind_name()},
                     {"Create Time", go_time(format_rfc3339({rule.create_time()}))},
                     {"Modify Time", go_time(format_rfc3339({rule.modify_time()}))},
                     {"Create Index", std::to_string(rule.create_index())},
                     {"Modify Index", std::to_string(rule.modify_index())}});
}

void take_flag(const Flags& flags, std::string_view name, std::string* into) {
  if (flags.given(name)) *into = flags.text(name);
}

Result<> fill_role(const Flags& flags, Message& message) {
  auto& role = static_cast<schema::ACLRole&>(message);
  if (flags.on("no-merge")) {
    role.clear_description();
    role.clear_policies();
  }
  take_flag(flags, "name", role.mutable_name());
  take_flag(flags, "description", role.mutable_description());
  for (const std::string& name : flags.list("policy")) {
    if (!std::ranges::contains(role.policies(), name, &schema::ACLLink::name)) role.add_policies()->set_name(name);
  }
  return {};
}

Result<> fill_method(const Flags& flags, Message& message) {
  auto& method = static_cast<schema::ACLAuthMethod&>(message);
  take_flag(flags, "name", method.mutable_name());
  take_flag(flags, "type", method.mutable_type());
  for (const char* type : {"JWT", "OIDC"}) {
    if (equals_ignoring_case(method.type(), type)) method.set_type(type);
  }
  take_flag(flags, "token-locality", method.mutable_token_locality());
  take_flag(flags, "token-name-format", method.mutable_token_name_format());
  if (flags.given("default")) method.set_is_default(flags.on("default"));
  if (flags.given("max-token-ttl")) {
    STEPPE_TRY(const Duration life, parse_duration(flags.text("max-token-ttl")).wrap("-max-token-ttl"));
    method.set_max_token_ttl('"' + format_duration(life) + '"');
  }
  if (!flags.given("config")) return {};
  std::string config = flags.text("config");
  if (config == "-" || config.starts_with('@')) {
    STEPPE_TRY(config,
               read_input_file(config == "-" ? config : config.substr(1), Bytes::mib(1), Input::kText).wrap("-config"));
  }
  return schema::read_json(config, method.mutable_config()).wrap("-config");
}

Result<> fill_rule(const Flags& flags, Message& message) {
  auto& rule = static_cast<schema::ACLBindingRule&>(message);
  if (flags.on("no-merge")) {
    rule.clear_description();
    rule.clear_selector();
    rule.clear_bind_name();
  }
  take_flag(flags, "description", rule.mutable_description());
  take_flag(flags, "auth-method", rule.mutable_auth_method());
  take_flag(flags, "selector", rule.mutable_selector());
  take_flag(flags, "bind-type", rule.mutable_bind_type());
  take_flag(flags, "bind-name", rule.mutable_bind_name());
  return {};
}

bool any_given(const Flags& flags, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [&](std::string_view name) { return flags.given(name); });
}

// What the flags lack; empty: nothing. Whatever else is wrong the servers say.
std::string_view lack_of_role(const Flags& flags, const Message& message) {
  const auto& role = static_cast<const schema::ACLRole&>(message);
  if (role.name().empty()) return "ACL role name must be specified using the -name flag";
  if (role.policies().empty()) return "At least one policy name must be specified using the -policy flag";
  if (!any_given(flags, {"name", "description", "policy"}))
    return "Please provide at least one flag to update the ACL role";
  return "";
}

std::string_view lack_of_method(const Flags& flags, const Message& message) {
  const auto& method = static_cast<const schema::ACLAuthMethod&>(message);
  if (method.name().empty()) return "ACL auth method name must be specified using the -name flag";
  if (method.token_locality() != "local" && method.token_locality() != "global")
    return "Token locality must be set to either 'local' or 'global'";
  if (method.max_token_ttl().empty())
    return "Max token TTL must be set to a value between min and max TTL configured for the server.";
  if (method.type() != "OIDC" && method.type() != "JWT") return "ACL auth method type must be set to 'OIDC' or 'JWT'";
  if (!method.has_config()) return "Must provide ACL auth method config in JSON format";
  if (!any_given(flags, {"type", "token-locality", "token-name-format", "max-token-ttl", "config", "default"}))
    return "Please provide at least one flag to update the ACL auth method";
  return "";
}

std::string_view lack_of_rule(const Flags& flags, const Message& message) {
  const auto& rule = static_cast<const schema::ACLBindingRule&>(message);
  if (rule.auth_method().empty()) return "ACL binding rule auth method must be specified using the -auth-method flag";
  const bool changed = any_given(flags, {"description", "selector", "bind-type", "bind-name"});
  if (rule.bind_type().empty() || (flags.on("no-merge") && !changed))
    return "ACL binding rule bind type must be specified using the -bind-type flag";
  return changed ? "" : "Please provide at least one update for the ACL binding rule";
}

// What the commands of the three kinds differ in.
struct AclSubject {
  std::string_view noun, path, argument, type;
  const Message& empty;
  Result<> (*fill)(const Flags& flags, Message& into);
  std::string_view (*lack)(const Flags& flags, const Message& filled);
  std::string (*describe)(Ui& ui, const std::string& body);
};

AclSubject subject_of(const Context& context) {
  if (context.command().starts_with("acl role")) {
    return {.noun = "ACL role",
            .path = "/v1/acl/role",
            .argument = "acl_role_id",
            .type = "ACLRole",
            .empty = schema::ACLRole::default_instance(),
            .fill = fill_role,
            .lack = lack_of_role,
            .describe = describe_role};
  }
  if (context.command().starts_with("acl auth-method")) {
    return {.noun = "ACL auth method",
            .path = "/v1/acl/auth-method",
            .argument = "acl_auth_method_name",
            .type = "ACLAuthMethod",
            .empty = schema::ACLAuthMethod::default_instance(),
            .fill = fill_method,
            .lack = lack_of_method,
            .describe = describe_method};
  }
  return {.noun = "ACL binding rule",
          .path = "/v1/acl/binding-rule",
          .argument = "acl_binding_rule_id",
          .type = "ACLBindingRule",
          .empty = schema::ACLBindingRule::default_instance(),
          .fill = fill_rule,
          .lack = lack_of_rule,
          .describe = describe_rule};
}

// create, update, info and delete.
io::Task<int> act_on_subject(Context& context, const Flags& flags) {
  const AclSubject subject = subject_of(context);
  const std::string verb = context.command().substr(context.command().rfind(' ') + 1);
  const bool creates = verb == "create";
  if (creates && !flags.words().empty()) co_return misused(context, kNoArguments);
  if (!creates && flags.words().size() != 1)
    co_return misused(context, std::format("This command takes one argument: <{}>", subject.argument));
  std::string path(subject.path);
  if (!creates) path += (flags.on("by-name") ? "/name/" : "/") + http::percent_encode(flags.words()[0]);
  if (verb == "delete") {
    const Result<http::Response> done = co_await context.request("DELETE", path, {});
    if (!done.ok()) co_return fail(context, std::format("deleting {}", subject.noun), done.error());
    context.ui().line(std::format("{} {} successfully deleted", subject.noun, flags.words()[0]));
    co_return 0;
  }
  Result<std::string> body = std::string("{}");
  if (!creates) body = co_await context.get(path);
  if (!body.ok())
    co_return fail(context, std::format("{} {}", verb == "info" ? "reading" : "when retrieving", subject.noun),
                   body.error());
  if (verb != "info") {
    const std::string doing = std::format("{} {}", creates ? "creating" : "updating", subject.noun);
    const std::unique_ptr<Message> row(subject.empty.New());
    Result<> filled = read_answer(*body, row.get());
    if (filled.ok()) filled = subject.fill(flags, *row);
    if (!filled.ok()) co_return fail(context, doing, filled.error());
    if (const std::string_view lack = subject.lack(flags, *row); !lack.empty()) co_return usage(context, lack);
    const Result<http::Response> done = co_await context.request("PUT", path, {}, schema::write_json(*row));
    if (!done.ok()) co_return fail(context, doing, done.error());
    body = done->body;
  }
  if (flags.on("json")) co_return print_data(context, *body, subject.type);
  context.ui().line(subject.describe(context.ui(), *body));
  co_return 0;
}

io::Task<int> list_roles(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (flags.on("json")) co_return co_await print_api(context, "listing ACL roles", "/v1/acl/roles", {}, "[*ACLRole");
  schema::ACLReply all;
  const Result<> listed = co_await context.get_into("/v1/acl/roles", {}, &all, "Roles");
  if (!listed.ok()) co_return fail(context, "listing ACL roles", listed.error());
  std::vector<Row> rows{{"ID", "Name", "Description", "Policies"}};
  for (const schema::ACLRole& role : all.roles()) rows.push_back(row_of_role(role));
  context.ui().line(rows.size() == 1 ? "No ACL roles found" : table(rows));
  co_return 0;
}

io::Task<int> list_methods(Context& context, const Flags& flags) {
  return print_list(context, flags, "listing ACL auth methods", "/v1/acl/auth-methods", "[*ACLAuthMethodListStub",
                    {{"Name", "Name"}, {"Type", "Type"}, {"Default", "Default"}}, "No ACL auth methods found");
}

io::Task<int> list_rules(Context& context, const Flags& flags) {
  return print_list(context, flags, "listing ACL binding rules", "/v1/acl/binding-rules", "[*ACLBindingRuleListStub",
                    {{"ID", "ID"}, {"Description", "Description"}, {"Auth Method", "AuthMethod"}},
                    "No ACL binding rules found");
}

// The browser, sent back by the provider. Only the state of this very login is taken.
io::Task<void> take_callback(const http::Request& request, http::ResponseWriter& writer, const std::string& state,
                             http::Query& answer, io::Event& arrived) {
  const bool ours = request.path == "/oidc/callback" && request.query.value("state") == state;
  if (ours) answer = request.query;
  (void)co_await writer.send(http::Response::text(ours ? 200 : 404, ours ? "Go back to the terminal.\n" : ""));
  if (ours) arrived.set();
}

// Fills in what the provider sends back.
io::Task<Result<>> visit_provider(Context& context, std::string address, schema::ACLLoginRequest& request) {
  request.set_redirect_uri(std::format("http://{}/oidc/callback", address));
  request.set_client_nonce(Uuid::random(context.rng()).text());
  if (address.starts_with("localhost:")) address.replace(0, address.find(':'), "127.0.0.1");
  STEPPE_CO_TRY(const io::Address place, io::Address::parse(address).wrap("-oidc-callback-addr"));
  STEPPE_CO_TRY(std::unique_ptr<io::Listener> listener, context.network().listen(place).wrap("-oidc-callback-addr"));
  schema::ACLAuthURL page;
  STEPPE_CO_TRY(const http::Response told,
                co_await context.request("PUT", "/v1/acl/oidc/auth-url", {}, login_body(request)));
  STEPPE_CO_TRY_VOID(read_answer(told.body, &page));
  STEPPE_CO_TRY(const http::Query asked, http::Query::parse(page.url().substr(page.url().find('?') + 1)));
  request.set_state(asked.value("state"));
  http::Query answer;
  io::Event arrived(context.loop());
  http::ServerOptions options;
  options.check_origin = false;  // it is the provider's page that leads here
  const auto handler = [&](http::Request& came, http::ResponseWriter& writer) {
    return take_callback(came, writer, request.state(), answer, arrived);
  };
  http::Server server(context.loop(), context.rng(), log::Logger(), std::move(options), handler);
  server.serve(std::move(listener));
  context.ui().warn("Log in with a browser at:\n\n" + printable(page.url()) + "\n");
  const Result<> waited = co_await arrived.wait(io::Deadline::in(context.loop(), kBrowserComesWithin));
  co_await server.stop();
  if (!waited.ok()) co_return Error(Code::kTimeout, "the browser did not come back");
  if (answer.has("error"))
    co_return Error(Code::kDenied, answer.value("error") + ": " + answer.value("error_description"));
  request.set_code(answer.value("code"));
  request.set_issuer(answer.value("iss"));
  co_return Result<>();
}

io::Task<int> log_in(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::ACLReply known;
  const Result<> listed = co_await context.get_into("/v1/acl/auth-methods", {}, &known, "Methods");
  if (!listed.ok()) co_return fail(context, "listing ACL auth methods", listed.error());
  const std::string name = flags.text("method");
  const auto method = std::ranges::find_if(known.methods(), [&](const schema::ACLAuthMethod& one) {
    return name.empty() ? one.is_default() : one.name() == name;
  });
  if (method == known.methods().end())
    co_return usage(context, name.empty() ? "Must specify an auth method name, no default found"
                                          : "Error: method " + name + " not found in the state store.");
  schema::ACLLoginRequest request;
  request.set_auth_method(method->name());
  request.set_login_token(bare_token(flags.text("login-token")));
  const bool by_jwt = method->type() == "JWT";
  if (by_jwt && request.login_token().empty()) co_return usage(context, "You need to provide a login token.");
  if (!by_jwt) {
    const Result<> visited =
        co_await visit_provider(context, flags.text("oidc-callback-addr", "localhost:4649"), request);
    if (!visited.ok()) co_return fail(context, "performing login", visited.error());
  }
  const Result<http::Response> done =
      co_await context.request("PUT", by_jwt ? "/v1/acl/login" : "/v1/acl/oidc/complete-auth", {}, login_body(request));
  if (!done.ok()) co_return fail(context, "performing login", done.error());
  if (!flags.on("json"))
    context.ui().line(std::format("Successfully logged in via {} and {}\n", method->type(), method->name()));
  co_return print_token(context, flags, done->body);
}

}  // namespace

std::vector<Command> login_commands() {
  const Spec json{"json", kSwitch, "print JSON"}, by_template{"t", kText, "print by this Go template"};
  const Spec name{"name", kText, "what it is called"}, about{"description", kText, "what it is for"};
  const Spec whole{"no-merge", kSwitch, "what is not given is emptied"};
  const std::vector<Spec> shown{json, by_template};
  const std::vector<Spec> role{
      json, by_template, name, about, {"policy", kList, "a policy that it has; may be repeated"}};
  const std::vector<Spec> method{json,
                                 by_template,
                                 {"type", kText, "JWT or OIDC"},
                                 {"token-locality", kText, "local or global"},
                                 {"token-name-format", kText, "what its tokens are called"},
                                 {"max-token-ttl", kText, "how long they hold"},
                                 {"default", kSwitch, "login takes it without -method"},
                                 {"config", kText, "JSON, @FILE, or - for standard input"}};
  const std::vector<Spec> rule{json,
                               by_template,
                               about,
                               {"selector", kText, "a filter over the mapped claims; none: every login"},
                               {"bind-type", kText, "role, policy or management"},
                               {"bind-name", kText, "the role or policy; may hold ${value.NAME}"}};
  const auto and_also = [](std::vector<Spec> flags, const Spec& one) {
    flags.push_back(one);
    return flags;
  };
  return {
      {"acl auth-method", "", "identity providers whose users may log in"},
      {"acl auth-method create", "", "make an auth method", and_also(method, name), act_on_subject},
      {"acl auth-method delete", "<name>", "delete an auth method and its binding rules", {}, act_on_subject},
      {"acl auth-method info", "<name>", "show an auth method", shown, act_on_subject},
      {"acl auth-method list", "", "list auth methods", shown, list_methods},
      {"acl auth-method update", "<name>", "change an auth method", method, act_on_subject},
      {"acl binding-rule", "", "which roles and policies a login gets"},
      {"acl binding-rule create", "", "make a binding rule", and_also(rule, {"auth-method", kText, "whose logins"}),
       act_on_subject},
      {"acl binding-rule delete", "<id>", "delete a binding rule", {}, act_on_subject},
      {"acl binding-rule info", "<id>", "show a binding rule", shown, act_on_subject},
      {"acl binding-rule list", "", "list binding rules", shown, list_rules},
      {"acl binding-rule update", "<id>", "change a binding rule", and_also(rule, whole), act_on_subject},
      {"acl role", "", "sets of policies"},
      {"acl role create", "", "make a role", role, act_on_subject},
      {"acl role delete", "<id>", "delete a role", {}, act_on_subject},
      {"acl role info", "<id>", "show a role", and_also(shown, {"by-name", kSwitch, "the argument is its name"}),
       act_on_subject},
      {"acl role list", "", "list roles", shown, list_roles},
      {"acl role update", "<id>", "change a role", and_also(role, whole), act_on_subject},
      {"login",
       "",
       "get a token from an auth method",
       {json,
        by_template,
        {"method", kText, "the auth method; without it the default one"},
        {"type", kText, "kept for compatibility: the method says it"},
        {"login-token", kText, "for a JWT method: the JWT"},
        {"oidc-callback-addr", kText, "where the browser comes back (default localhost:4649)"}},
       log_in},
  };
}

}  // namespace steppe::cli
