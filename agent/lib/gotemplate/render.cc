#include "agent/lib/gotemplate/render.h"

#include <algorithm>
#include <format>
#include <optional>
#include <utility>

#include "agent/lib/gotemplate/builtins.h"
#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/runes.h"
#include "agent/lib/gotemplate/syntax.h"

namespace steppe::gotemplate {
namespace {

constexpr size_t kMaxOutput = 64u << 20;
constexpr int kMaxBlocks = 800;  // blocks and templates in each other

constexpr int kMaxExecuted = 16;
constexpr std::string_view kExecuteTemplate = "executeTemplate";

using Words = std::span<const Term>;

class Evaluator {
 public:
  Evaluator(const Template& source, const Functions& functions, const Options& options)
      : source_(source), functions_(functions), options_(options) {}

  Result<std::string> run(const Value& data) {
    variables_ = {{"$", data}};
    STEPPE_TRY_VOID(walk(source_.root, data));
    return std::move(out_);
  }

 private:
  enum class Flow : uint8_t { kOn, kBreak, kContinue };
  struct Variable {
    std::string_view name;
    Value value;
  };

  Result<Flow> walk(const Nodes& nodes, const Value& dot) {
    if (depth_ == kMaxBlocks)
      return Error(Code::kExhausted, std::format("more than {} blocks and templates in each other", kMaxBlocks));
    ++depth_;
    Result<Flow> done = walk_all(nodes, dot);
    --depth_;
    return done;
  }

  Result<Flow> walk_all(const Nodes& nodes, const Value& dot) {
    for (const Node& node : nodes) {
      Result<Flow> done = step(node, dot);
      if (!done.ok()) {
        if (std::exchange(error_has_line_, true)) return done;  // the innermost line is the one
        return std::move(done).error().wrap(std::format("line {}", node.line));
      }
      if (*done != Flow::kOn) return done;
    }
    return Flow::kOn;
  }

  Result<Flow> step(const Node& node, const Value& dot) {
    if (++steps_ > options_.max_steps) return Error(Code::kExhausted, "the template takes too many steps");
    switch (node.kind) {
      case Node::Kind::kText: STEPPE_TRY_VOID(write(node.text)); return Flow::kOn;
      case Node::Kind::kBreak: return Flow::kBreak;
      case Node::Kind::kContinue: return Flow::kContinue;
      case Node::Kind::kAction: {
        missed_.reset();
        STEPPE_TRY(const Value value, evaluate(*node.pipeline, dot));
        if (node.pipeline->binds != Pipeline::Binds::kNothing) return Flow::kOn;

        const std::string text = value.is_nil() ? "<no value>" : show(value);
        if (missed_ && (text.empty() || text == "\"\""))
          options_.printed_missing(*missed_->first.map(), missed_->second);
        STEPPE_TRY_VOID(write(text));
        return Flow::kOn;
      }
      case Node::Kind::kTemplate: return call_template(node, dot);
      default: break;
    }
    const size_t scope = variables_.size();
    STEPPE_TRY(const Value value, evaluate(*node.pipeline, dot));
    Result<Flow> done = Flow::kOn;
    if (node.kind == Node::Kind::kRange) done = range(node, value, dot);
    else if (value.truth()) done = walk(node.body, node.kind == Node::Kind::kWith ? value : dot);
    else done = walk(node.otherwise, dot);
    variables_.resize(std::min(scope, variables_.size()));
    return done;
  }

  Result<> write(std::string_view text) {
    if (out_.size() + text.size() > kMaxOutput)
      return {Code::kExhausted, std::format("the template renders more than {} MiB", kMaxOutput >> 20)};
    out_ += text;
    return {};
  }

  Result<Flow> call_template(const Node& node, const Value& dot) {
    const auto found = source_.defined.find(node.text);
    if (found == source_.defined.end())
      return Error(Code::kInvalid, std::format("template {} is not defined", quote_text(node.text, Quote::kPlain)));
    Value argument;
    if (node.pipeline) {
      STEPPE_TRY(argument, evaluate(*node.pipeline, dot));
    }
    std::vector<Variable> outer = std::exchange(variables_, {{"$", argument}});
    Result<Flow> done = walk(found->second, argument);
    variables_ = std::move(outer);
    return done;
  }

  // ---- range ----

  Result<Flow> range(const Node& node, const Value& over, const Value& dot) {
    bool any = false, ended = false;
    const auto once = [&](const Value& key, const Value& item) -> Result<Flow> {
      any = true;
      if (++steps_ > options_.max_steps) return Error(Code::kExhausted, "the template takes too many steps");
      const size_t scope = variables_.size();
      bind(*node.pipeline, key, item);
      STEPPE_TRY(const Flow flow, walk(node.body, item));
      variables_.resize(scope);
      ended = flow == Flow::kBreak;
      return flow;
    };
    if (over.list() != nullptr) {
      for (size_t i = 0; i < over.list()->size() && !ended; ++i)
        STEPPE_TRY_VOID(once(Value(static_cast<int64_t>(i)), (*over.list())[i]));
    } else if (over.map() != nullptr) {
      const auto entries = over.map()->entries;  // the body may change the map
      for (const auto& [key, item] : entries) {
        if (!ended) STEPPE_TRY_VOID(once(Value(key), item));
      }
    } else if (const std::optional<uint64_t> count = counter(over)) {
      if (node.pipeline->variables.size() > 1)
        return Error(Code::kInvalid, "a number is ranged over with one variable, not two");
      for (uint64_t i = 0; i < *count && !ended; ++i) {
        const Value number = over.integer() != nullptr ? Value(static_cast<int64_t>(i)) : Value(i);
        STEPPE_TRY_VOID(once(number, number));
      }
    } else if (!over.is_nil()) {
      return Error(Code::kInvalid, std::format("range can't iterate over {}", show(over)));
    }
    return any ? Result<Flow>(Flow::kOn) : walk(node.otherwise, dot);
  }

  static std::optional<uint64_t> counter(const Value& value) {
    if (value.integer() != nullptr) return static_cast<uint64_t>(std::max<int64_t>(*value.integer(), 0));
    return value.natural() != nullptr ? std::optional(*value.natural()) : std::nullopt;
  }

  // The variables stand there with the whole of what is ranged over, which is what {{else}} sees.
  void bind(const Pipeline& pipeline, const Value& key, const Value& item) {
    const std::vector<std::string>& names = pipeline.variables;
    for (size_t i = 0; i < names.size(); ++i)
      set(Pipeline::Binds::kAssigns, names[i], names.size() == 2 && i == 0 ? key : item);
  }

  void set(Pipeline::Binds how, const std::string& name, const Value& value) {
    if (how == Pipeline::Binds::kDeclares) {
      variables_.push_back({name, value});
      return;
    }
    for (auto it = variables_.rbegin(); it != variables_.rend(); ++it) {
      if (it->name != name) continue;
      it->value = value;
      return;
    }
  }

  // ---- Pipelines ----

  Result<Value> evaluate(const Pipeline& pipeline, const Value& dot) {
    std::optional<Value> last;
    for (const std::vector<Term>& words : pipeline.commands) {
      STEPPE_TRY(last, command(words, dot, last));
    }
    for (const std::string& name : pipeline.variables) set(pipeline.binds, name, *last);
    return *std::move(last);
  }

  // `last`: what the command before gave, which becomes the last argument.
  Result<Value> command(Words words, const Value& dot, const std::optional<Value>& last) {
    const Term& first = words.front();
    if (++steps_ > options_.max_steps) return Error(Code::kExhausted, "the template takes too many steps");
    const bool arguments = words.size() > 1 || last;
    if (first.kind == Term::Kind::kNil) return Error(Code::kInvalid, "nil is not a command");
    if (first.kind == Term::Kind::kFunction && first.fields.empty())
      return call(first.name, words.subspan(1), dot, last);
    if (!first.fields.empty()) {
      STEPPE_TRY(const Value receiver, base(first, dot));
      return fields(first, receiver, words.subspan(1), dot, last);
    }
    if (arguments) return Error(Code::kInvalid, std::format("can't give argument to non-function {}", first.text));
    return base(first, dot);
  }

  // A word without its fields.
  Result<Value> base(const Term& term, const Value& dot) {
    switch (term.kind) {
      case Term::Kind::kDot: return dot;
      case Term::Kind::kNil: return Value();
      case Term::Kind::kConstant: return term.constant;
      case Term::Kind::kFunction: return call(term.name, {}, dot, std::nullopt);
      case Term::Kind::kPipeline: return evaluate(*term.pipeline, dot);
      case Term::Kind::kVariable: break;
    }
    const auto found =
        std::find_if(variables_.rbegin(), variables_.rend(), [&](const Variable& v) { return v.name == term.name; });
    if (found == variables_.rend()) return Error(Code::kInvalid, std::format("undefined variable: {}", term.name));
    return found->value;
  }

  Result<Value> argument(const Term& term, const Value& dot) {
    STEPPE_TRY(const Value value, base(term, dot));
    return term.fields.empty() ? Result<Value>(value) : fields(term, value, {}, dot, std::nullopt);
  }

  Result<std::vector<Value>> arguments(Words words, const Value& dot, const std::optional<Value>& last) {
    std::vector<Value> out;
    for (const Term& word : words) {
      STEPPE_TRY(Value value, argument(word, dot));
      out.push_back(std::move(value));
    }
    if (last) out.push_back(*last);
    return out;
  }

  Result<Value> call(const std::string& name, Words words, const Value& dot, const std::optional<Value>& last) {
    auto found = functions_.find(name);
    if (found == functions_.end() && (name == "and" || name == "or")) return shortcut(name, words, dot, last);
    STEPPE_TRY(const std::vector<Value> given, arguments(words, dot, last));
    if (found == functions_.end() && name == kExecuteTemplate) return execute_template(given);
    if (found == functions_.end()) found = builtins().find(name);
    Result<Value> out = found->second(given);
    return out.ok() ? out : std::move(out).error().wrap(name);
  }

  Result<Value> execute_template(std::span<const Value> given) {
    const std::string* name = given.empty() || given.size() > 2 ? nullptr : given[0].text();
    if (name == nullptr) return Error(Code::kInvalid, "executeTemplate takes a template's name, and its data");
    const auto found = source_.defined.find(*name);
    if (found == source_.defined.end())
      return Error(Code::kInvalid, std::format("template {} is not defined", quote_text(*name, Quote::kPlain)));
    // Each level holds a pipeline's frames besides those of a block.
    if (executing_ == kMaxExecuted)
      return Error(Code::kExhausted, std::format("more than {} calls of executeTemplate in each other", kMaxExecuted));
    const Value data = given.size() == 2 ? given[1] : Value();
    std::vector<Variable> outer = std::exchange(variables_, {{"$", data}});
    const size_t begin = out_.size();
    ++executing_;
    const Result<Flow> done = walk(found->second, data);
    --executing_;
    variables_ = std::move(outer);
    error_has_line_ = false;  // the call's own line is named too
    if (!done.ok()) return done.error();
    Value text(out_.substr(begin));
    out_.resize(begin);
    return text;
  }

  // The first argument that decides; those after it are not evaluated.
  Result<Value> shortcut(const std::string& name, Words words, const Value& dot, const std::optional<Value>& last) {
    if (words.empty() && !last)
      return Error(Code::kInvalid, std::format("wrong number of args for {}: want at least 1 got 0", name));
    Value value;
    for (const Term& word : words) {
      STEPPE_TRY(value, argument(word, dot));
      if (value.truth() == (name == "or")) return value;
    }
    return last ? *last : value;
  }

  // ---- Fields ----

  // .a.b.c; what stands behind the last is for that alone.
  Result<Value> fields(const Term& term, Value value, Words words, const Value& dot, const std::optional<Value>& last) {
    bool known_nil = false;  // a value that is there and is nil, unlike one that is not there
    for (size_t i = 0; i < term.fields.size(); ++i) {
      const std::string& name = term.fields[i];
      const bool final = i + 1 == term.fields.size();
      std::vector<Value> given;
      if (final) {
        STEPPE_TRY(given, arguments(words, dot, last));
      }
      if (value.object() != nullptr) {
        Result<Value> out = (*value.object())->call(name, given);
        if (!out.ok()) return std::move(out).error().wrap(term.text);
        value = *std::move(out);
        continue;
      }
      if (known_nil)
        return Error(Code::kInvalid, std::format("{}: nil pointer evaluating interface {{}}.{}", term.text, name));
      if (!given.empty() && !value.is_nil())
        return Error(Code::kInvalid, std::format("{} has arguments but cannot be invoked as function", name));
      STEPPE_TRY(value, field(term, value, name, known_nil));
    }
    return value;
  }

  Result<Value> field(const Term& term, const Value& value, const std::string& name, bool& known_nil) {
    if (value.is_nil()) {
      if (options_.missing_key == Options::MissingKey::kError)
        return Error(Code::kInvalid,
                     std::format("{}: nil data; no entry for key {}", term.text, quote_text(name, Quote::kPlain)));
      return Value();
    }
    if (const Record* record = value.record()) {
      const Value* found = record->find(name);
      if (found == nullptr)
        return Error(Code::kInvalid,
                     std::format("{}: can't evaluate field {} in type {}", term.text, name, record->type));
      known_nil = found->is_nil();
      return *found;
    }
    const Map* map = value.map();
    if (map == nullptr)
      return Error(Code::kInvalid,
                   std::format("{}: can't evaluate field {} in type {}", term.text, name, type_name(value)));
    if (const Value* method = map->methods.is_nil() ? nullptr : map->methods.record()->find(name)) return *method;
    if (const auto found = map->entries.find(name); found != map->entries.end()) {
      known_nil = found->second.is_nil();
      return found->second;
    }
    if (options_.missing_key == Options::MissingKey::kError)
      return Error(Code::kInvalid,
                   std::format("{}: map has no entry for key {}", term.text, quote_text(name, Quote::kPlain)));
    if (options_.missing_key == Options::MissingKey::kNoValue) return Value();
    if (options_.printed_missing) missed_.emplace(value, name);
    known_nil = map->zero.is_nil();
    return map->zero;
  }

  const Template& source_;
  const Functions& functions_;
  const Options& options_;
  std::string out_;
  std::vector<Variable> variables_;
  std::optional<std::pair<Value, std::string>> missed_;  // a map and the key that it lacked
  uint64_t steps_ = 0;
  int depth_ = 0;
  bool error_has_line_ = false;
  int executing_ = 0;
};

}  // namespace

Result<std::string> render(std::string_view text, const Value& data, const Functions& functions,
                           const Options& options) {
  const auto known = [&](std::string_view name) {
    return functions.contains(name) || builtins().contains(name) || name == "and" || name == "or" ||
           (options.execute_template && name == kExecuteTemplate);
  };
  STEPPE_TRY(const Template parsed, parse(text, options, known));
  return Evaluator(parsed, functions, options).run(data);
}

}  // namespace steppe::gotemplate
