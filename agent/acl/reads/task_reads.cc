#include "agent/acl/reads/task_reads.h"

#include <cctype>
#include <map>
#include <optional>
#include <span>

#include "agent/lib/gotemplate/syntax.h"
#include "init/base/text.h"

namespace steppe::rights {
namespace {

using endpoint::Right;
using endpoint::VariableAccess;
using gotemplate::Term;

constexpr size_t kLongestKnownText = 1024;

// Holds as much of a text's start as is known.
struct KnownText {
  std::string start = {};
  bool whole = false;
  bool listed = false;  // It is a variable of `nomadVarList START`.

  void append(const KnownText& more) {
    if (!whole) return;
    whole = more.whole && start.size() + more.start.size() <= kLongestKnownText;
    start.append(more.start, 0, kLongestKnownText);
  }
};

KnownText known(std::string_view text) {
  return {std::string(text.substr(0, kLongestKnownText)), text.size() <= kLongestKnownText};
}

KnownText formatted(std::span<const KnownText> arguments) {
  KnownText out = known("");
  std::string_view format = arguments.front().start;
  for (size_t next = 1; format.contains('%'); ++next) {
    out.append(known(format.substr(0, format.find('%'))));
    format.remove_prefix(format.find('%'));
    if (next == arguments.size() || (!format.starts_with("%s") && !format.starts_with("%v"))) return {out.start};

    out.append(arguments[next]);
    format.remove_prefix(2);
  }
  out.append({std::string(format), arguments.front().whole});
  return out;
}

class TaskText {
 public:
  TaskText(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task)
      : job_(job), group_(group), task_(task) {}

  std::set<Right> read() {
    for (const schema::Template& entry : task_.templates()) read_template(entry);

    for (const schema::Secret& secret : task_.secrets()) {
      if (secret.provider() != "nomad") continue;
      KnownText name = interpolated(secret.path());
      if (secret.config().contains("namespace"))
        name.append(interpolated("@" + secret.config().at("namespace").text()));
      add_variable(name, Right::Kind::kVariable, VariableAccess::kRead);
    }
    return std::move(reads_);
  }

 private:
  KnownText own_variable(const std::string& name) const {
    const bool has_runs = job_.has_periodic() || job_.has_parameterized_job();
    if (name == "NOMAD_NAMESPACE") return known(job_.namespace_());
    if (name == "NOMAD_GROUP_NAME") return known(group_.name());
    if (name == "NOMAD_TASK_NAME") return known(task_.name());
    if (name == "NOMAD_REGION") return known(job_.region());
    if (name == (has_runs ? "NOMAD_JOB_PARENT_ID" : "NOMAD_JOB_ID")) return known(job_.id());
    if (name == "NOMAD_JOB_NAME" && !has_runs) return known(job_.name());

    // A dispatch sets metadata of its own.
    constexpr std::string_view kMeta = "NOMAD_META_";
    if (!name.starts_with(kMeta) || job_.has_parameterized_job()) return {};
    for (const auto* meta : {&task_.meta(), &group_.meta(), &job_.meta()}) {
      const auto found = meta->find(name.substr(kMeta.size()));
      if (found == meta->end()) continue;
      const KnownText value = known(found->second);
      return value.start.contains("${") ? KnownText() : value;
    }
    return {};
  }

  KnownText interpolated(std::string_view text) const {
    if (text.size() > kLongestKnownText) return {};

    KnownText out = known("");
    for (size_t open = text.find("${"); open != std::string_view::npos; open = text.find("${")) {
      const size_t close = text.find('}', open);
      if (close == std::string_view::npos) break;

      out.append(known(text.substr(0, open)));
      out.append(own_variable(std::string(text.substr(open + 2, close - open - 2))));
      text.remove_prefix(close + 1);
    }
    out.append(known(text));
    return out;
  }

  void add_key(const KnownText& name, Right::Kind kind) {
    std::string key = name.start.substr(0, name.start.rfind('@'));
    key.erase(0, key.find_first_not_of('/'));

    if (!name.whole) {
      if (!key.contains('/')) return;
      kind = Right::Kind::kPrefix;
    } else if (kind == Right::Kind::kVariable) {
      if (key.empty()) return;
    } else if (!key.empty() && std::isalnum(static_cast<unsigned char>(key.back())) != 0) {
      key += '/';
    }
    reads_.insert({kind, "default", "kv:" + key});
  }

  void add_variable(const KnownText& name, Right::Kind kind, VariableAccess access) {
    if (!name.whole) return;

    const std::vector<std::string_view> parts = split(trim(name.start), '@');
    const std::string space(parts.size() > 1 ? parts[1].substr(0, parts[1].find('.')) : "");
    std::string path(parts.empty() ? "" : parts.front());
    path.erase(0, path.find_first_not_of('/'));
    if (kind == Right::Kind::kVariable) path.erase(path.find_last_not_of('/') + 1);

    // Such a list shows a task its own variables. It is no reason to give it those of all other jobs.
    const bool lists_jobs = path.starts_with("nomad/jobs") || std::string_view("nomad/jobs").starts_with(path);
    if (path.empty() || (kind == Right::Kind::kPrefix && lists_jobs)) return;
    // A policy would let the job read one node's variable on every node.
    if (path.starts_with("nomad/nodes")) return;
    reads_.insert({kind, space.empty() ? job_.namespace_() : space, path, access});
  }

  KnownText call(const std::string& function, std::span<const KnownText> arguments) {
    if (arguments.empty()) return {};
    const KnownText& first = arguments.front();

    if (function == "printf") return formatted(arguments);
    if (function == "print") {
      KnownText out = known("");
      for (const KnownText& argument : arguments) out.append(argument);
      return out;
    }
    if ((function == "env" || function == "mustEnv") && first.whole)
      return task_.env().contains(first.start) ? interpolated(task_.env().at(first.start)) : own_variable(first.start);

    if (function == "key" || function == "keyExists" || function == "keyOrDefault") {
      add_key(first, Right::Kind::kVariable);
    } else if (function == "ls" || function == "safeLs" || function == "tree" || function == "safeTree") {
      add_key(first, Right::Kind::kPrefix);
    } else if (function == "nomadVar" || function == "nomadVarExists") {
      if (first.listed) add_variable(known(first.start), Right::Kind::kPrefix, VariableAccess::kRead);
      else add_variable(first, Right::Kind::kVariable, VariableAccess::kRead);
    } else if (function == "nomadVarList" || function == "nomadVarListSafe") {
      add_variable(first, Right::Kind::kPrefix, VariableAccess::kList);
      if (first.whole) return {.start = first.start, .listed = true};
    }
    return {};
  }

  KnownText value_of(const Term& term, const KnownText& dot) {
    KnownText value;
    if (term.kind == Term::Kind::kConstant && term.constant.text() != nullptr) value = known(*term.constant.text());
    else if (term.kind == Term::Kind::kPipeline) value = value_of(*term.pipeline, dot);
    else if (term.kind == Term::Kind::kVariable) value = variables_[term.name];
    else if (term.kind == Term::Kind::kDot) value = dot;

    const bool is_same = term.fields.empty() || (value.listed && term.fields.front() == "Path");
    return is_same ? value : KnownText();
  }

  KnownText value_of(const gotemplate::Pipeline& pipeline, const KnownText& dot) {
    std::optional<KnownText> piped;
    for (const std::vector<Term>& words : pipeline.commands) {
      std::vector<KnownText> arguments;
      for (const Term& word : std::span(words).subspan(1)) arguments.push_back(value_of(word, dot));
      if (piped) arguments.push_back(*piped);

      const Term& head = words.front();
      piped = head.kind == Term::Kind::kFunction ? call(head.name, arguments) : value_of(head, dot);
    }

    // An assignment may depend on a condition.
    KnownText value = piped.value_or(KnownText());
    for (const std::string& name : pipeline.variables)
      variables_[name] = pipeline.binds == gotemplate::Pipeline::Binds::kDeclares ? value : KnownText();
    return value;
  }

  void walk(const gotemplate::Nodes& nodes, const KnownText& dot) {
    for (const gotemplate::Node& node : nodes) {
      if (!node.pipeline) continue;
      const KnownText value = value_of(*node.pipeline, dot);
      walk(node.body, node.kind == gotemplate::Node::Kind::kIf ? dot : value);
      walk(node.otherwise, dot);
    }
  }

  void read_template(const schema::Template& entry) {
    gotemplate::Options options;
    if (!entry.left_delim().empty()) options.left = entry.left_delim();
    if (!entry.right_delim().empty()) options.right = entry.right_delim();

    // The node reports a template that does not parse.
    const auto parsed = gotemplate::parse(entry.embedded_tmpl(), options, [](std::string_view) { return true; });
    if (!parsed.ok()) return;

    walk(parsed->root, {});
    for (const auto& [name, nodes] : parsed->defined) walk(nodes, {});
  }

  const schema::Job& job_;
  const schema::TaskGroup& group_;
  const schema::Task& task_;
  std::map<std::string, KnownText> variables_;
  std::set<Right> reads_;
};

}  // namespace

std::set<Right> reads_of(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
  return TaskText(job, group, task).read();
}

}  // namespace steppe::rights
