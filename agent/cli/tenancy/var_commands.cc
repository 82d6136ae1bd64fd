// `var`: the cluster's variables.
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <format>
#include <map>
#include <set>

#include "agent/cli/core/advice.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/spec_file.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/tenancy/commands.h"
#include "agent/cli/tenancy/variable_readers.h"
#include "agent/compose/variable_plan.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestValue = Bytes::mib(1);
constexpr int kPatchAttempts = 20;
constexpr std::string_view kNoSpace = "The wildcard namespace (\"*\") is not valid for this command.";

std::string path_of(std::string_view variable) {
  std::string out = "/v1/var";
  for (const std::string_view part : split(variable, '/')) {
    if (!part.empty()) out += "/" + http::percent_encode(part);
  }
  return out;
}

// In quotes unless HCL takes it for a name.
std::string hcl_key(const std::string& key) {
  const auto in_name = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-'; };
  const bool name =
      !key.empty() && key != "for" && (std::isalpha(static_cast<unsigned char>(key[0])) != 0 || key[0] == '_');
  if (name && std::ranges::all_of(key, in_name)) return key;
  std::string quoted;
  json::append_quoted(&quoted, key);
  return quoted;
}

std::string as_hcl(const gotemplate::Value& variable) {
  std::string out = std::format(
      "\nnamespace    = \"{}\"\npath         = \"{}\"\ncreate_index = {}  # Set by server\nmodify_index = {}  # Set by "
      "server; consulted for check-and-set\ncreate_time  = {}   # Set by server\nmodify_time  = {}   # Set by "
      "server\n\nitems = {{\n",
      text_in(variable, "Namespace"), text_in(variable, "Path"), number_in(variable, "CreateIndex"),
      number_in(variable, "ModifyIndex"), number_in(variable, "CreateTime"), number_in(variable, "ModifyTime"));
  const auto& items = map_in(variable, "Items");
  size_t width = 0;
  for (const auto& [key, value] : items) width = std::max(width, hcl_key(key).size());
  for (const auto& [key, value] : items) {
    std::string quoted;
    json::append_quoted(&quoted, text_in(field(variable, "Items"), key));
    out += std::format("  {:>{}} = {}\n", hcl_key(key), width, quoted);
  }
  return out + "}\n";
}

std::string as_table(Context& context, const gotemplate::Value& variable) {
  std::vector<Row> rows{{"Namespace", text_in(variable, "Namespace")},
                        {"Path", text_in(variable, "Path")},
                        {"Create Time", date(number_in(variable, "CreateTime"))}};
  if (number_in(variable, "CreateTime") != number_in(variable, "ModifyTime"))
    rows.push_back({"Modify Time", date(number_in(variable, "ModifyTime"))});
  rows.push_back({"Check Index", std::to_string(number_in(variable, "ModifyIndex"))});
  std::vector<Row> items;
  for (const auto& [key, value] : map_in(variable, "Items"))
    items.push_back({key, text_in(field(variable, "Items"), key)});
  return key_values(rows) + "\n\n" + context.ui().bold("Items") + "\n" + key_values(items);
}

// -out, by what reads the output.
std::string form_of(const Flags& flags, std::string_view for_people) {
  return flags.text("out", is_terminal(STDOUT_FILENO) ? for_people : "json");
}

std::string_view misuse_of_template(const Flags& flags, const std::string& form) {
  if (form == "go-template" && !flags.given("template"))
    return "A template must be supplied using '-template' when using go-template formatting";
  if (form != "go-template" && flags.given("template"))
    return "The '-template' flag is only valid when using 'go-template' formatting";
  return "";
}

std::string_view misuse_of_out(const Flags& flags, const std::string& form) {
  static constexpr std::string_view kForms[] = {"go-template", "hcl", "json", "none", "table"};
  if (!std::ranges::contains(kForms, form))
    return "Invalid value for \"-out\"; valid values are [go-template, hcl, json, none, table]";
  return misuse_of_template(flags, form);
}

int show_variable(Context& context, const Flags& flags, const std::string& form, const std::string& body) {
  const bool rendered = form == "go-template";
  const Result<gotemplate::Value> variable =
      read_api_data(body, "Variable", rendered ? DataUse::kTemplate : DataUse::kJson);
  if (!variable.ok()) return fail(context, "reading the answer", variable.error());
  if (form == "json") context.ui().line(data_json(*variable));
  if (form == "hcl") context.ui().document(as_hcl(*variable) + '\n');
  if (form == "table") context.ui().line(as_table(context, *variable));
  if (!rendered) return 0;
  const Result<std::string> text = render_data(flags.text("template"), *variable);
  if (!text.ok()) return fail(context, "formatting the data", text.error());
  context.ui().document(*text + '\n');
  return 0;
}

// Someone changed the variable since: what the server has, and how to go on.
int tell_conflict(Context& context, const std::string& index, const std::string& body) {
  const Result<gotemplate::Value> now = read_api_data(body, "Variable", DataUse::kJson);
  const int64_t at = now.ok() ? number_in(*now, "ModifyIndex") : 0;
  // The answer about a lock is as empty as that about a variable that is not there.
  if (at == 0 && (index.empty() || index == "0"))
    return usage(context, "The variable is locked: only the lock's holder changes it, until the lock is released.");
  const std::string changed = at == 0 ? "It is not there, or locked. "
                                      : std::format("It was changed {}. ", date(number_in(*now, "ModifyTime")));
  context.ui().error("\nCheck-and-Set conflict\n");
  return usage(
      context,
      std::format("The check index given is {}, the server's is {}. {}To write nevertheless, put -force or "
                  "-check-index={} before the path. That replaces all items; the subcommand patch keeps the others.",
                  index, at, changed, at));
}

}  // namespace

io::Task<int> var_get(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <path>");
  const std::string form = form_of(flags, "table");
  if (const std::string_view wrong = misuse_of_out(flags, form); !wrong.empty()) co_return misused(context, wrong);
  if (context.options().space == "*") co_return usage(context, kNoSpace);
  const Result<http::Response> response = co_await context.exchange("GET", path_of(flags.words()[0]), {});
  if (response.ok() && response->status == 404 && response->body.contains("variable not found")) {
    context.ui().warn("Variable not found");
    co_return 1;
  }
  if (!response.ok()) co_return fail(context, "retrieving variable", response.error());
  if (response->status != 200) co_return fail(context, "retrieving variable", refusal(*response));
  if (!flags.given("item")) co_return show_variable(context, flags, form, response->body);
  const Result<gotemplate::Value> variable = read_api_data(response->body, "Variable", DataUse::kJson);
  if (!variable.ok()) co_return fail(context, "retrieving variable", variable.error());
  const std::string item = flags.text("item");
  if (!map_in(*variable, "Items").contains(item))
    co_return usage(context, std::format("Variable does not contain \"{}\" item", item));
  context.ui().document(text_in(field(*variable, "Items"), item));
  co_return 0;
}

io::Task<int> var_list(Context& context, const Flags& flags) {
  if (flags.words().size() > 1)
    co_return misused(context, "This command takes flags and either no arguments or one: <prefix>");
  if (flags.on("json") && flags.given("out")) co_return misused(context, "-json cannot be used with -out");
  const std::string form = flags.on("json") ? "json" : form_of(flags, "table");
  static constexpr std::string_view kForms[] = {"go-template", "json", "table", "terse"};
  if (!std::ranges::contains(kForms, form))
    co_return misused(context, "Invalid value for \"-out\"; valid values are [go-template, json, table, terse]");
  if (const std::string_view wrong = misuse_of_template(flags, form); !wrong.empty()) co_return misused(context, wrong);
  http::Query query;
  if (!flags.words().empty()) query.add("prefix", flags.words()[0]);
  for (const auto& [flag, parameter] :
       {std::pair{"filter", "filter"}, {"per-page", "per_page"}, {"page-token", "next_token"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  if (form == "go-template") context.set_output_template(flags.text("template"));
  const Result<gotemplate::Value> found =
      co_await get_data(context, "/v1/vars", std::move(query), "[*VariableMetadata");
  if (!found.ok()) co_return fail(context, "retrieving vars", found.error());
  if (form == "json" && flags.given("per-page")) {
    const gotemplate::Record meta{.type = "", .fields = {{"NextToken", context.next_token()}}};
    co_return print_value(context, gotemplate::Record{.type = "", .fields = {{"Data", *found}, {"QueryMeta", meta}}});
  }
  if (form == "go-template" || form == "json") co_return print_value(context, *found);
  gotemplate::List variables = found->list() == nullptr ? gotemplate::List() : *found->list();
  std::ranges::sort(variables, {}, [](const gotemplate::Value& one) {
    return std::pair(text_in(one, "Namespace"), text_in(one, "Path"));
  });
  std::vector<Row> rows;
  if (form == "table") rows.push_back({"Namespace", "Path", "Last Updated"});
  for (const gotemplate::Value& one : variables) {
    if (form == "table")
      rows.push_back({text_in(one, "Namespace"), text_in(one, "Path"), date(number_in(one, "ModifyTime"))});
    else if (context.options().space == "*") rows.push_back({text_in(one, "Namespace"), text_in(one, "Path")});
    else rows.push_back({text_in(one, "Path")});
  }
  if (variables.empty() && form == "table") context.ui().line("No matching variables found");
  else context.ui().line(table(rows));
  if (!context.next_token().empty()) context.ui().warn("Next page token: " + context.next_token());
  co_return 0;
}

io::Task<int> var_purge(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <path>");
  const Result<uint64_t> check = flags.unsigned_number("check-index", 0);
  if (!check.ok())
    co_return usage(
        context, std::format("Invalid -check-index value \"{}\": not parsable as uint64", flags.text("check-index")));
  if (context.options().space == "*") co_return usage(context, kNoSpace);
  http::Query query;
  if (flags.given("check-index")) query.add("cas", flags.text("check-index"));
  const Result<http::Response> done = co_await context.exchange("DELETE", path_of(flags.words()[0]), std::move(query));
  if (!done.ok()) co_return fail(context, "purging variable", done.error());
  if (done->status == 409) co_return tell_conflict(context, flags.text("check-index"), done->body);
  if (done->status / 100 != 2) co_return fail(context, "purging variable", refusal(*done));
  context.ui().line(std::format("Successfully purged variable \"{}\"!", flags.words()[0]));
  co_return 0;
}

namespace {

constexpr std::string_view kExampleHcl =
    R"hcl(# The path says who may read the variable: tasks of a job read nomad/jobs/JOB.
path = "path/to/variable"

# What it holds. Each value is a text.
items {
  key1 = "value 1"
  key2 = "value 2"
}
)hcl";

constexpr std::string_view kExampleJson = R"json({
  "Path": "path/to/variable",
  "Items": {
    "key1": "value 1",
    "key2": "value 2"
  }
}
)json";

struct Draft {
  std::string path, space, index = "0";
  std::map<std::string, std::string> items;
  compose::ItemNames given;  // the names in a Compose project's files
};

// A template reaches an item as `.Items.key` only when the key is an identifier.
void warn_of_keys(Ui& ui, const Draft& draft, const Flags& flags) {
  std::vector<std::string> warnings;
  for (const auto& [key, value] : draft.items) {
    const auto names_it = [&](const std::string& word) { return word.starts_with(key + "="); };
    std::set<std::string> odd;
    for (const unsigned char c : key) {
      if (c < 0x80 && c != '_' && std::isalnum(c) == 0) odd.insert(std::format("\"{}\"", static_cast<char>(c)));
    }
    if (odd.empty() || std::ranges::none_of(flags.words(), names_it)) continue;
    warnings.push_back(printable(std::format(
        "* \"{}\" contains characters [{}] that require the 'index' function for direct access in templates", key,
        join({odd.begin(), odd.end()}, ","))));
  }
  if (warnings.empty()) return;
  ui.warn(std::format("Variable Warnings:\n{} warning{}:\n\n{}\n", warnings.size(), warnings.size() == 1 ? "" : "s",
                      join(warnings, "\n")));
}

Result<> check_items(const std::string& json) {
  STEPPE_TRY(const gotemplate::Value whole, read_api_data(json, "", DataUse::kJson));
  if (whole.map() == nullptr) return Error(Code::kInvalid, "expected an object with Path and Items");
  for (const auto& [name, items] : whole.map()->entries) {
    if (lower(name) != "items" || items.is_nil()) continue;
    if (items.map() == nullptr) return Error(Code::kInvalid, "Items: expected an object of strings");
    for (const auto& [key, value] : items.map()->entries) {
      if (value.text() == nullptr)
        return Error(Code::kInvalid, std::format("Items.{}: expected a string: write the value in quotes", key));
    }
  }
  return {};
}

Result<Draft> draft_in(const std::string& json) {
  STEPPE_TRY(const gotemplate::Value variable, read_api_data(json, "Variable", DataUse::kJson));
  Draft draft{.path = text_in(variable, "Path"),
              .space = text_in(variable, "Namespace"),
              .index = std::to_string(number_in(variable, "ModifyIndex")),
              .items = {},
              .given = {}};
  for (const auto& [key, value] : map_in(variable, "Items")) draft.items[key] = text_in(field(variable, "Items"), key);
  return draft;
}

// A whole variable from a file, or from standard input.
Result<Draft> read_draft(std::string_view reference, const Flags& flags) {
  const std::string path(reference == "-" ? reference : reference.substr(1));
  const bool json = path.ends_with(".json") || (flags.text("in", "json") == "json" && !path.ends_with(".hcl"));
  STEPPE_TRY(const std::string text, read_spec({path, "Variable", json}));
  STEPPE_TRY_VOID(check_items(text));
  return draft_in(text);
}

// KEY=VALUE, KEY=@FILE or KEY=-; without a value the item goes.
Result<> add_item(const std::string& word, size_t position, Draft& draft) {
  const size_t equals = word.find('=');
  if (equals == std::string::npos || equals == 0)
    return Error(Code::kInvalid,
                 std::format("invalid key/value pair in argument {}: format must be key=value", position));
  const std::string key = word.substr(0, equals);
  std::string value = word.substr(equals + 1);
  if (value == "-" || value.starts_with('@')) {
    const std::string name = key + (value == "-" ? "=-" : "=@FILE");
    Result<std::string> read =
        read_secret_file(name, value == "-" ? value : value.substr(1), kLongestValue, Input::kText);
    if (!read.ok() && read.error().code() == Code::kNotFound)
      return Error(Code::kNotFound, read.error().message() + ". If the value itself begins with @, write \\@");
    if (!read.ok() && read.error().code() == Code::kInvalid)
      return Error(Code::kInvalid, read.error().message() + ". Encode binary data as base64");
    STEPPE_TRY(value, std::move(read));
  } else if (value.starts_with("\\@")) {
    value.erase(0, 1);
  }
  if (!is_utf8(key) || !is_utf8(value))
    return Error(Code::kInvalid,
                 std::format("argument {} is not text in UTF-8: encode binary data as base64", position));
  if (value.empty()) draft.items.erase(key);
  else draft.items[key] = std::move(value);
  return {};
}

bool is_reference(std::string_view word) { return word == "-" || word.starts_with('@'); }

Result<Draft> draft_of(const Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  Draft draft;
  size_t next = 1;
  if (is_reference(words[0])) {
    STEPPE_TRY(draft, read_draft(words[0], flags).wrap("Failed to parse variable data"));
  } else if (is_reference(words[1])) {
    STEPPE_TRY(draft, read_draft(words[1], flags).wrap("Failed to parse variable data"));
    if (draft.path != words[0]) draft.index = "0";  // a copy is a new one
    next = 2;
  }
  if (!is_reference(words[0])) draft.path = words[0];
  if (!context.options().space.empty() && draft.space != context.options().space) {
    draft.space = context.options().space;
    draft.index = "0";
  }
  for (; next < words.size(); ++next)
    STEPPE_TRY_VOID(add_item(words[next], next + 1, draft).wrap("Failed to parse K=V data"));
  if (flags.given("check-index")) draft.index = flags.text("check-index");
  return draft;
}

std::string body_of(const Draft& draft) {
  std::string body;
  json::Writer writer(&body);
  writer.begin_object();
  writer.key("Namespace");
  writer.text(draft.space);
  writer.key("Path");
  writer.text(draft.path);
  writer.key("Items");
  writer.begin_object();
  for (const auto& [key, value] : draft.items) {
    writer.key(key);
    writer.text(value);
  }
  writer.end_object();
  writer.end_object();
  return body;
}

io::Task<Result<Draft>> stored_variable(Context& context, std::string space, std::string path) {
  STEPPE_CO_TRY(const std::string body, co_await context.get(path_of(path), in_space(space)));
  STEPPE_CO_TRY(Draft draft, draft_in(body));

  schema::Variable variable;
  STEPPE_CO_TRY_VOID(read_answer(body, &variable));
  for (const schema::GivenValue& one : variable.given()) draft.given.insert(one.name());
  co_return draft;
}

// Names the items of `before` that `after` lacks.
std::string dropped_items(const Draft& before, const Draft& after) {
  std::vector<std::string> keys;
  for (const auto& [key, value] : before.items) {
    if (!after.items.contains(key)) keys.push_back(printable(key));
  }
  return join(keys, ", ");
}

// A token that may only write gets no items with the refusal.
void warn_of_replacement(Context& context, const Draft& draft, const std::string& refusal_body) {
  const Result<Draft> stored = draft_in(refusal_body);
  if (!stored.ok() || stored->index == "0") return;

  const std::string lost = stored->items.empty() ? "all other items" : dropped_items(*stored, draft);
  if (lost.empty()) return;
  const std::string patch =
      CommandLine("var patch").in(stored->space).operand(draft.path).placeholder("KEY=VALUE").quoted();
  context.ui().error(std::format("That would delete {}. To change single items, run {}.", lost, patch));
}

// Returns the variable as it was written, or nothing if someone else has written it meanwhile.
io::Task<Result<std::optional<Draft>>> try_patch(Context& context, Draft patch, std::vector<std::string> removed) {
  Result<Draft> draft = co_await stored_variable(context, patch.space, patch.path);
  if (!draft.ok() && draft.error().code() == Code::kNotFound)
    co_return Error(Code::kNotFound, std::format("there is no variable \"{}\": `var put` makes one", patch.path));
  if (!draft.ok()) co_return draft.error();

  for (const std::string& key : removed) {
    if (draft->items.erase(key) == 0) co_return Error(Code::kNotFound, std::format("it has no item \"{}\"", key));
  }
  for (const auto& [key, value] : patch.items) compose::set_for_all_versions(draft->items, draft->given, key, value);
  if (draft->items.empty()) co_return Error(Code::kInvalid, "no item would remain: `var purge` deletes a variable");

  http::Query query = in_space(draft->space);
  query.add("cas", draft->index);
  STEPPE_CO_TRY(const http::Response done,
                co_await context.exchange("PUT", path_of(patch.path), query, body_of(*draft)));
  if (done.status == 409) co_return std::optional<Draft>();
  if (done.status / 100 != 2) co_return refusal(done);

  STEPPE_CO_TRY(Draft written, draft_in(done.body));
  co_return std::optional(std::move(written));
}

}  // namespace

io::Task<int> var_put(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty()) co_return misused(context, "Not enough arguments (expected >1, got 0)");
  if (words.size() == 1 && !is_reference(words[0])) co_return misused(context, "Must supply data");
  if (const std::string in = flags.text("in", "json"); in != "json" && in != "hcl")
    co_return misused(context, R"(Invalid value for "-in"; valid values are [hcl, json])");
  const std::string form = form_of(flags, "none");
  if (const std::string_view wrong = misuse_of_out(flags, form); !wrong.empty()) co_return misused(context, wrong);
  const Result<uint64_t> check = flags.unsigned_number("check-index", 0);
  if (!check.ok()) co_return usage(context, check.error().message());
  if (context.options().space == "*") co_return usage(context, kNoSpace);
  const Result<Draft> draft = draft_of(context, flags);
  if (!draft.ok()) co_return usage(context, draft.error().message());
  if (draft->path.empty()) co_return misused(context, "The variable has no path: name one before the file, or in it");
  if (flags.on("verbose")) context.ui().warn(std::format("Writing to path \"{}\"", draft->path));

  Result<Draft> replaced = Draft();
  if (flags.on("force") || draft->index != "0") replaced = co_await stored_variable(context, draft->space, draft->path);

  http::Query query = in_space(draft->space);
  if (!flags.on("force")) query.add("cas", draft->index);
  const Result<http::Response> done =
      co_await context.exchange("PUT", path_of(draft->path), std::move(query), body_of(*draft));
  if (!done.ok()) co_return fail(context, "creating variable", done.error());
  if (done->status == 409) {
    tell_conflict(context, draft->index, done->body);
    warn_of_replacement(context, *draft, done->body);
    co_return 1;
  }
  if (done->status / 100 != 2) co_return fail(context, "creating variable", refusal(*done));

  if (const std::string lost = replaced.ok() ? dropped_items(*replaced, *draft) : ""; !lost.empty())
    context.ui().warn("Removed the items that were not given: " + lost);
  warn_of_keys(context.ui(), *draft, flags);
  co_await warn_of_missing_space(context, draft->space.empty() ? context.options().space : draft->space);
  co_await warn_of_old_values(context, draft->space, draft->path);
  if (form != "none") co_return show_variable(context, flags, form, done->body);
  const Result<gotemplate::Value> made = read_api_data(done->body, "Variable", DataUse::kJson);
  context.ui().line(std::format("Created variable \"{}\" with modify index {}", draft->path,
                                made.ok() ? number_in(*made, "ModifyIndex") : 0));
  co_return 0;
}

io::Task<int> var_patch(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty() || (words.size() == 1 && !flags.given("remove")))
    co_return misused(context, "This command takes a path, and key=value or -remove key");
  if (context.options().space == "*") co_return usage(context, kNoSpace);

  Draft patch{.path = words[0], .space = context.options().space, .items = {}, .given = {}};
  for (size_t at = 1; at < words.size(); ++at) {
    if (const Result<> added = add_item(words[at], at + 1, patch); !added.ok())
      co_return usage(context, added.error().message());

    // An unset variable of the shell must not delete a secret.
    const std::string key = words[at].substr(0, words[at].find('='));
    if (!patch.items.contains(key))
      co_return usage(context, std::format("The value of \"{}\" is empty. To delete the item, use -remove.", key));
  }

  for (int attempt = 0; attempt < kPatchAttempts; ++attempt) {
    const Result<std::optional<Draft>> tried = co_await try_patch(context, patch, flags.list("remove"));
    if (!tried.ok()) co_return fail(context, "changing variable", tried.error());
    const std::optional<Draft>& written = *tried;
    if (!written) continue;

    warn_of_keys(context.ui(), patch, flags);
    context.ui().line(std::format("Changed variable \"{}\" with modify index {}", patch.path, written->index));
    co_await warn_of_old_values(context, patch.space, patch.path);
    co_return 0;
  }
  co_return usage(context, "The variable is locked, or others keep changing it. Try again later.");
}

io::Task<int> var_init(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes no arguments or one: <filename>");
  const bool json = flags.text("out", "hcl") == "json";
  const std::string path = flags.words().empty() ? (json ? "spec.nv.json" : "spec.nv.hcl") : flags.words()[0];
  co_return write_example(context, flags, path, json ? kExampleJson : kExampleHcl, "variable");
}

}  // namespace steppe::cli
