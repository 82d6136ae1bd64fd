// Gives the services of a project on every node their devices' own values (decision 0572).
//
// Each service that names a variable gets one template, whose lines are variables of its environment. The node renders
// it again when a value changes, and restarts the service if the text differs. It uses only functions of release 0.3.0.
#include <algorithm>
#include <format>

#include "agent/compose/service.h"
#include "agent/model/quoted.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

constexpr char kUseMark = '\x01';

// Collects the items in $own. A later path overrides an earlier one.
constexpr std::string_view kReadOwnValues = R"({{- $own := sprig_dict }}
{{- range $below := sprig_list "" (print "/" (env "NOMAD_JOB_ID")) }}
{{- range $node := sprig_list "node.unique.name" "node.unique.id" }}
  {{- $path := print "nomad/nodes/" (env $node) $below }}
  {{- if nomadVarExists $path }}
    {{- range $name, $item := nomadVar $path }}{{ $_ := sprig_set $own $name $item.Value }}{{ end }}
  {{- end }}
{{- end }}{{ end }}
)";

// A project for balena does not declare its variables.
constexpr std::string_view kAllOwnValues = R"({{ range $name, $value := $own }}
{{- if and $value (regexMatch `\A[A-Za-z_]\w*\z` $name) }}{{ $name }}={{ toJSON $value }}{{ end }}
{{ end }})";

// A dollar sign is escaped, since the node replaces ${...} in a template's text.
std::string template_text(std::string_view text) {
  const std::string quoted = model::go_quoted(text);
  const std::vector<std::string_view> parts = split(quoted, '$');
  return join({parts.begin(), parts.end()}, "\\x24");
}

std::string own_value(std::string_view name) { return std::format(R"((index $own "{0}") (env "meta.{0}"))", name); }

// Returns the first ${meta.KEY} or ${node.unique.name} of a text, which a file writes with $$. It is empty if there is none.
std::string_view first_node_reference(std::string_view text) {
  constexpr std::string_view kKeyBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
  for (size_t at = text.find("${"); at != std::string_view::npos; at = text.find("${", at + 1)) {
    const size_t end = text.find_first_not_of(kKeyBytes, at + 2);
    if (end == std::string_view::npos || text[end] != '}') continue;

    const std::string_view reference = text.substr(at, end + 1 - at);
    if (reference.starts_with("${meta.") || reference == "${node.unique.name}") return reference;
  }
  return {};
}

// What comes from an env_file is the fleet's value, whatever it looks like.
bool has_node_reference(const Node& value) {
  return (!value.is_private || !value.uses.empty()) && !first_node_reference(value.text).empty();
}

void add_written_text(std::string_view text, std::vector<std::string>& terms) {
  while (!text.empty()) {
    const std::string_view reference = first_node_reference(text);
    const size_t before = reference.empty() ? text.size() : static_cast<size_t>(reference.data() - text.data());
    if (before > 0) terms.push_back(template_text(text.substr(0, before)));
    if (!reference.empty()) terms.push_back(std::format("(env \"{}\")", reference.substr(2, reference.size() - 3)));
    text.remove_prefix(before + reference.size());
  }
}

// A private text goes into the service's variable. items_read_by() knows the form in which the template reads it.
std::string stored_text(Service& service, std::string_view hint, std::string_view text) {
  const std::string item = service.store(hint, std::string(text));
  service.device_lines +=
      std::format(R"({{{{ with nomadVar "{0}" }}}}{{{{ .{1}.Value | scratch.Set "{1}" }}}}{{{{ end }}}})"
                  "\n",
                  service.variable_path, item);
  return std::format("(scratch.Get \"{}\")", item);
}

// Returns the expression for ${NAME:+alternative} with the device's value, unless that names another variable.
std::optional<std::string> own_alternative(const std::string& variable, std::string_view alternative) {
  bool names_other = false;
  const Result<Interpolated> marked = interpolate(alternative, [&](std::string_view name) {
    names_other = names_other || name != variable;
    return std::optional(std::string_view(&kUseMark, 1));
  });
  if (!marked.ok() || names_other) return std::nullopt;

  const std::string own = std::format("(or {})", own_value(variable));
  std::vector<std::string> terms;
  for (const std::string_view part : split(marked->text, kUseMark)) terms.push_back(template_text(part));
  return std::format("(and {} (print {}))", own, join(terms, " " + own + " "));
}

// Returns the template's expression for a text in which the device's values replace the fleet's.
std::string composed(Translator& all, Service& service, const Node& value) {
  const std::string_view text = value.text;
  std::vector<std::string> terms;
  size_t done = 0;
  for (const VariableUse& use : value.uses) {
    add_written_text(text.substr(done, use.at - done), terms);
    const std::string_view fleets = text.substr(use.at, use.size);
    const std::string otherwise = use.is_private ? stored_text(service, use.name, fleets) : template_text(fleets);
    const std::optional<std::string> own =
        use.alternative ? own_alternative(use.name, *use.alternative) : own_value(use.name);
    if (!own)
      all.report.note(value,
                      std::format("${{{}:+...}} takes no device's value, since it names another variable", use.name));
    terms.push_back(own ? std::format("(or {} {})", *own, otherwise) : otherwise);
    done = use.at + use.size;
  }
  add_written_text(text.substr(done), terms);
  return std::format("(print {})", join(terms, " "));
}

}  // namespace

bool add_device_variable(Translator& all, Service& service, const Node& entry) {
  if (!all.has_device_values || !is_variable_name(entry.key)) return false;

  const bool is_its_namesake =
      entry.uses.size() == 1 && entry.uses[0].name == entry.key && entry.uses[0].size == entry.text.size();
  if (is_its_namesake || (entry.uses.empty() && !has_node_reference(entry))) {
    service.device_lines +=
        std::format("{{{{ with or {} }}}}{}={{{{ toJSON . }}}}{{{{ end }}}}\n", own_value(entry.key), entry.key);
    return false;
  }

  const std::string otherwise = composed(all, service, entry);
  service.device_lines += std::format("{}={{{{ or {} {} | toJSON }}}}\n", entry.key, own_value(entry.key), otherwise);
  return true;
}

// The command is split once more with a mark for each use. A device's value then stays within its word.
void find_uses_in_words(Translator& all, const Node& command, std::vector<Node>& words) {
  if (!all.has_device_values || !command.is_scalar() || command.uses.empty()) return;

  std::string marked;
  size_t done = 0;
  for (const VariableUse& use : command.uses) {
    marked += command.text.substr(done, use.at - done) + kUseMark;
    done = use.at + use.size;
  }
  marked += command.text.substr(done);

  std::vector<Node> found;
  auto next = command.uses.begin();
  for (const std::string& pattern : split_words(marked).value_or(Words()).words) {
    Node& word = found.emplace_back(command.scalar(""));
    for (const char c : pattern) {
      if (c != kUseMark || next == command.uses.end()) {
        word.text += c;
        continue;
      }
      word.uses.emplace_back(*next).at = word.text.size();
      word.text += command.text.substr(next->at, next->size);
      ++next;
    }
  }

  if (!std::ranges::equal(found, words, {}, &Node::text, &Node::text)) {
    return all.report.note(command,
                           "its variables take no device's values, since one of them is empty, or has spaces or "
                           "quotes: write the command as a list");
  }
  for (size_t i = 0; i < words.size(); ++i) {
    words[i].uses = std::move(found[i].uses);
    words[i].is_private = !words[i].uses.empty();
  }
}

std::string word_value(Translator& all, Service& service, const Node& word, std::string_view hint) {
  if (!all.has_device_values || (word.uses.empty() && !has_node_reference(word)))
    return service.config_value(word, hint);

  const std::string name = std::format("STEPPE_WORD_{}", ++service.device_words), value = composed(all, service, word);
  service.device_lines += std::format("{}={{{{ toJSON {} }}}}\n", name, value);
  return std::format("\"${{{}}}\"", name);
}

void add_device_template(const Translator& all, Service& service) {
  if (all.has_device_values && all.is_for_balena) service.device_lines += kAllOwnValues;
  if (service.device_lines.empty()) return;

  service.files.emplace_back("template")
      .set_text("destination", "secrets/device.env")
      .set("env", "true")
      .set_text("data", std::string(kReadOwnValues) + service.device_lines);
}

}  // namespace steppe::compose
