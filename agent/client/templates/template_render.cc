#include "agent/client/templates/template_render.h"

#include <algorithm>
#include <format>

#include "agent/client/templates/template_lookups.h"
#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/providers.h"
#include "agent/lib/gotemplate/render.h"
#include "agent/lib/sockaddr/sockaddr.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::client {
namespace {

using gotemplate::Value;
using Arguments = std::span<const Value>;

// A function of one text, and for envOrDefault of two.
Result<std::string> name_in(Arguments arguments, size_t count) {
  if (arguments.size() != count) return Error(Code::kInvalid, std::format("wrong number of args: want {} got {}", count, arguments.size()));
  for (const Value& argument : arguments) {
    if (argument.text() == nullptr) return Error(Code::kInvalid, "takes texts alone");
  }
  return *arguments[0].text();
}

void add_environment(gotemplate::Functions& out, const TaskEnv& env, const VariableScope* scope) {
  const auto lookup = [&env, scope](const std::string& name) {
    constexpr std::string_view kMeta = "meta.";
    std::optional<std::string> value = env.lookup(name);
    if (scope != nullptr && name.starts_with(kMeta)) scope->reads.node_meta.try_emplace(name.substr(kMeta.size()));
    return value;
  };

  out["env"] = [lookup](Arguments arguments) -> Result<Value> {
    STEPPE_TRY(const std::string name, name_in(arguments, 1));
    return Value(lookup(name).value_or(""));
  };
  out["mustEnv"] = [lookup](Arguments arguments) -> Result<Value> {
    STEPPE_TRY(const std::string name, name_in(arguments, 1));
    if (auto value = lookup(name); value && !value->empty()) return Value(*std::move(value));
    return Error(Code::kInvalid, std::format("\"{}\" is not set", name));
  };
  out["envOrDefault"] = [lookup](Arguments arguments) -> Result<Value> {
    STEPPE_TRY(const std::string name, name_in(arguments, 2));
    const auto value = lookup(name);
    return value ? Value(*value) : arguments[1];
  };
}

// The arguments are one template of go-sockaddr, without its braces.
Result<Value> machine_address(Arguments arguments) {
  std::vector<std::string> words;
  for (const Value& word : arguments) {
    if (word.text() == nullptr) return Error(Code::kInvalid, "takes texts alone");
    words.push_back(*word.text());
  }
  STEPPE_TRY(const std::vector<device::Interface> machine, device::enumerate_with_routes());
  STEPPE_TRY(sockaddr::Rendered found, sockaddr::render("{{ " + join(words, " ") + " }}", machine));
  return Value(std::move(found.text));
}

// What is there by name and gives nothing here: each says why.
void add_refusals(gotemplate::Functions& out, const std::vector<gotemplate::Call>& calls, const std::vector<std::string>& denied) {
  for (const gotemplate::Call& call : calls) {
    const std::string_view provider = gotemplate::provider_of(call.function);
    const bool disabled = std::ranges::any_of(denied, [&](const std::string& pattern) { return glob_match(pattern, call.function); });
    if (provider.empty() && !disabled) continue;
    std::string why = disabled ? "the function is disabled by the node's client.template.function_denylist" : std::format("templates get nothing from {} yet", provider);
    out[call.function] = [why = std::move(why)](Arguments) -> Result<Value> { return Error(Code::kUnsupported, why); };
  }
}

}  // namespace

Result<std::string> render_template(std::string_view text, const TaskEnv& env, const TemplateSyntax& syntax, const TemplateSources& sources) {
  gotemplate::Options options{.left = syntax.left, .right = syntax.right};
  options.missing_key = syntax.missing_is_error ? gotemplate::Options::MissingKey::kError : gotemplate::Options::MissingKey::kZero;
  STEPPE_TRY(const std::vector<gotemplate::Call> calls, gotemplate::find_calls(text, options));
  gotemplate::Functions functions = gotemplate::consul_template_functions(sources.now);
  add_environment(functions, env, sources.variables);
  functions["sockaddr"] = machine_address;
  if (sources.variables != nullptr) add_variable_functions(functions, *sources.variables);
  if (sources.variables != nullptr) add_lookup_functions(functions, *sources.variables);
  functions["file"] = [&sources](Arguments arguments) -> Result<Value> {
    STEPPE_TRY(const std::string path, name_in(arguments, 1));
    STEPPE_TRY(std::string content, sources.file(path));
    return Value(std::move(content));
  };
  add_refusals(functions, calls, sources.denied_functions);
  options.execute_template = true;
  if (sources.variables != nullptr) options.printed_missing = std::bind_front(note_missing_item, std::ref(sources.variables->reads));
  return gotemplate::render(text, Value(), functions, options);
}

bool reads_what_changes(std::string_view text, const TemplateSyntax& syntax) {
  const auto calls = gotemplate::find_calls(text, {.left = syntax.left, .right = syntax.right});
  const auto changes = [names_meta = text.contains("meta.")](const gotemplate::Call& call) {
    if (call.function == "env" || call.function == "mustEnv" || call.function == "envOrDefault") return names_meta;
    return call.function == "file" || call.function.starts_with("nomadVar") || gotemplate::is_lookup_function(call.function);
  };
  return calls.ok() && std::ranges::any_of(*calls, changes);
}

namespace {

// `quoted` has both of its quotes. What toJSON makes of a value is that value again.
std::string unescape_env(std::string_view quoted) {
  json::Reader as_json(quoted);
  if (as_json.next() == json::Kind::kString) return std::string(as_json.text());

  // As in a shell, an unknown escape keeps its backslash.
  constexpr std::string_view kEscapes = "ntr\"\\$`'", kMeanings = "\n\t\r\"\\$`'";
  std::string out;
  for (size_t at = 1; at + 1 < quoted.size(); ++at) {
    const size_t known = quoted[at] == '\\' ? kEscapes.find(quoted[at + 1]) : std::string_view::npos;
    out += known == std::string_view::npos ? quoted[at] : kMeanings[known];
    if (known != std::string_view::npos) ++at;
  }
  return out;
}

// A value that begins with a quote is a row of quoted and bare parts, which are joined. Any other is taken as it is.
Result<std::string> unquote_env(std::string_view value) {
  if (value.size() < 2 || (value[0] != '"' && value[0] != '\'')) return std::string(trim(value.substr(0, value.find(" #"))));

  std::string out;
  while (!value.empty()) {
    const char quote = value[0];
    size_t end = 1;
    while (end < value.size() && value[end] != quote) end += quote == '"' && value[end] == '\\' ? 2 : 1;
    if (end >= value.size()) return Error(Code::kInvalid, "a quote has no end");
    out += quote == '"' ? unescape_env(value.substr(0, end + 1)) : std::string(value.substr(1, end - 1));
    value.remove_prefix(end + 1);

    const std::string_view bare = value.substr(0, value.find_first_of("\"'"));
    if (const size_t comment = std::min(bare.find(" #"), bare.find("\t#")); comment != std::string_view::npos)
      return out.append(bare.substr(0, bare.find_last_not_of(" \t", comment) + 1));
    out += bare;
    value.remove_prefix(bare.size());
  }
  return out;
}

}  // namespace

Result<EnvMap> parse_env_file(std::string_view text) {
  EnvMap out;
  size_t number = 0;
  for (std::string_view line : split(text, '\n')) {
    ++number;
    line = trim(line);
    if (line.empty() || line.starts_with('#')) continue;
    if (line.starts_with("export ")) line = trim(line.substr(7));
    size_t equals = line.find('=');
    if (equals == line.npos || equals == 0) {
      return Error(Code::kInvalid, std::format("line {}: expected KEY=VALUE", number));  // not the line: it may be a secret
    }
    STEPPE_TRY(std::string value, unquote_env(trim(line.substr(equals + 1))).wrap(std::format("line {}", number)));
    out[std::string(trim(line.substr(0, equals)))] = std::move(value);
  }
  return out;
}

}  // namespace steppe::client
