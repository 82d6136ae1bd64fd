#include "agent/lib/filter/filter.h"

#include <re2/re2.h>

#include <algorithm>
#include <format>
#include <optional>
#include <utility>

#include "agent/lib/filter/cursor.h"
#include "agent/lib/filter/expression.h"
#include "init/base/text.h"

namespace steppe::filter {

using google::protobuf::FieldDescriptor;

namespace {

constexpr uint64_t kMaxSteps = 2'000'000;

// What a filter compares with, in each form that a field may need.
struct Constant {
  std::string text;
  std::optional<bool> flag;
  std::optional<int64_t> integer;
  std::optional<uint64_t> whole;
  std::optional<double> number;
};

template <class T>
std::optional<T> usable(Result<T> result) {
  return result.ok() ? std::optional<T>(*result) : std::nullopt;
}

Constant make_constant(std::string text) {
  static constexpr std::string_view kYes[] = {"1", "t", "T", "true", "TRUE", "True"};
  static constexpr std::string_view kNo[] = {"0", "f", "F", "false", "FALSE", "False"};
  Constant constant;
  if (std::ranges::contains(kYes, text)) constant.flag = true;
  if (std::ranges::contains(kNo, text)) constant.flag = false;
  constant.integer = usable(parse_int(text));
  constant.whole = usable(parse_uint(text));
  constant.number = usable(parse_double(text));
  constant.text = std::move(text);
  return constant;
}

bool equals(const Cursor& at, const Constant& constant) {
  const std::optional<Shape> shape = shape_of(at);
  if (!shape) return false;
  switch (*shape) {
    case Shape::kBool: return constant.flag == read_bool(at);
    case Shape::kInteger: return constant.integer == read_integer(at);
    case Shape::kUnsigned: return constant.whole == read_unsigned(at);
    case Shape::kDouble: return constant.number == read_double(at);
    case Shape::kText: return constant.text == read_text(at);
    default: return false;
  }
}

bool is_scalar(Shape shape) { return shape <= Shape::kText; }
bool is_collection(Shape shape) { return shape == Shape::kList || shape == Shape::kMap; }

std::string_view noun(Shape shape) {
  switch (shape) {
    case Shape::kBool: return "true or false";
    case Shape::kInteger:
    case Shape::kUnsigned: return "a whole number";
    case Shape::kDouble: return "a number";
    case Shape::kText: return "a text";
    case Shape::kMessage: return "an object";
    case Shape::kList: return "a list";
    case Shape::kMap: return "a map";
    case Shape::kValue: return "a value";
  }
  return "";
}

// A match without what it looks for: the answer where the selector leads nowhere.
bool when_absent(Match match) {
  return match == Match::kNotEqual || match == Match::kNotIn || match == Match::kIsEmpty ||
         match == Match::kNotMatches || match == Match::kIsNil;
}

}  // namespace

struct Filter::Node {
  struct Step {
    const FieldDescriptor* field = nullptr;  // null: `key` of a map, or a position in a list
    std::string key;
    Type type;
  };

  Expression::Kind kind = Expression::Kind::kMatch;
  std::vector<Node> parts;
  size_t variable = 0;  // where the selector starts: 0 is the message, others are names that `any` and `all` gave
  std::vector<Step> steps;
  Match match = Match::kEqual;
  Constant constant;
  std::unique_ptr<re2::RE2> pattern;
  size_t key_variable = 0;  // 0: without a name
  size_t item_variable = 0;
};

// Finds what the names of an expression mean for one type.
class Filter::Binder {
 public:
  explicit Binder(const google::protobuf::Descriptor& type) { scope_.push_back({"", type_of_message(type)}); }

  Result<Node> bind(const Expression& expression) {
    Node node{.kind = expression.kind};
    const bool collection = expression.kind == Expression::Kind::kAny || expression.kind == Expression::Kind::kAll;
    const size_t outer = scope_.size();
    if (collection || expression.kind == Expression::Kind::kMatch) {
      STEPPE_TRY(const Type type, bind_selector(expression.path, node));
      STEPPE_TRY_VOID(collection ? bind_names(expression, type, node) : bind_match(expression, type, node));
    }
    for (const Expression& part : expression.parts) {
      STEPPE_TRY(Node bound, bind(part));
      node.parts.push_back(std::move(bound));
    }
    scope_.resize(outer);
    return node;
  }

 private:
  struct Named {
    std::string name;
    Type type;
    size_t variable = 0;
  };

  static Error bad(const Expression& expression, std::string_view why) {
    return {Code::kInvalid, std::format("{}: {}", selector_text(expression.path), why)};
  }

  Result<Type> bind_selector(const std::vector<std::string>& path, Node& node) {
    const auto named =
        std::find_if(scope_.rbegin(), scope_.rend(), [&](const Named& one) { return one.name == path[0]; });
    Type type = named == scope_.rend() ? scope_.front().type : named->type;
    node.variable = named == scope_.rend() ? 0 : named->variable;
    for (size_t i = named == scope_.rend() ? 0 : 1; i < path.size(); ++i) {
      Node::Step step{.key = path[i]};
      if (type.shape == Shape::kMessage) {
        // Filters that were written for Nomad name the part of its row that holds a variable's fields.
        if (path[i] == "VariableMetadata" && type.message->name() == "Variable" && i + 1 < path.size()) continue;
        step.field = member(*type.message, path[i]);
        if (step.field == nullptr) {
          // Programs know the words of Nomad's answer.
          return Error(Code::kInvalid,
                       std::format("error finding value in datum: /{} at part {}: couldn't find key: struct field with "
                                   "name \"{}\"",
                                   join(path, "/"), i, path[i]));
        }
        step.type = type_of(*step.field);
      } else if (is_scalar(type.shape)) {
        return Error(Code::kInvalid,
                     std::format("{}: there is nothing below {}", selector_text(path), noun(type.shape)));
      } else {
        step.type = element(type);
      }
      type = step.type;
      node.steps.push_back(std::move(step));
    }
    return type;
  }

  Result<> bind_names(const Expression& expression, const Type& type, Node& node) {
    if (!is_collection(type.shape) && type.shape != Shape::kValue) return bad(expression, "is not a list or a map");
    const bool map = type.shape == Shape::kMap;
    const std::string& key = expression.name.empty() ? expression.key_name : map ? expression.name : "";
    const std::string& item = expression.name.empty() ? expression.item_name : map ? "" : expression.name;
    if (!key.empty()) {
      node.key_variable = ++variables_;
      scope_.push_back({key, {.shape = map ? Shape::kText : Shape::kInteger}, node.key_variable});
    }
    if (!item.empty()) {
      node.item_variable = ++variables_;
      scope_.push_back({item, element(type), node.item_variable});
    }
    return {};
  }

  static Result<> bind_match(const Expression& expression, const Type& type, Node& node) {
    node.match = expression.match;
    node.constant = make_constant(expression.value);
    const Shape shape = type.shape;
    if (shape == Shape::kValue) return bind_pattern(expression, node);
    switch (expression.match) {
      case Match::kEqual:
      case Match::kNotEqual:
        if (!is_scalar(shape)) return bad(expression, std::format("{} is not compared as a whole", noun(shape)));
        return check_constant(expression, shape, node.constant);
      case Match::kIn:
      case Match::kNotIn:
        if (shape == Shape::kList) return check_constant(expression, element(type).shape, node.constant);
        if (shape != Shape::kMap && shape != Shape::kText) {
          return bad(expression, std::format("\"in\" and \"contains\" do not suit {}", noun(shape)));
        }
        return {};
      case Match::kIsEmpty:
      case Match::kIsNotEmpty:
        if (is_collection(shape) || shape == Shape::kText) return {};
        return bad(expression, std::format("{} is never empty", noun(shape)));
      case Match::kIsNil:
      case Match::kIsNotNil:
        if (type.nullable) return {};
        return bad(expression, std::format("{} is never nil here", noun(shape)));
      case Match::kMatches:
      case Match::kNotMatches:
        if (shape != Shape::kText) return bad(expression, std::format("\"matches\" does not suit {}", noun(shape)));
        return bind_pattern(expression, node);
    }
    return {};
  }

  static Result<> check_constant(const Expression& expression, Shape shape, const Constant& constant) {
    const bool fits = shape == Shape::kBool       ? constant.flag.has_value()
                      : shape == Shape::kInteger  ? constant.integer.has_value()
                      : shape == Shape::kUnsigned ? constant.whole.has_value()
                      : shape == Shape::kDouble   ? constant.number.has_value()
                                                  : shape == Shape::kText || shape == Shape::kValue;
    if (fits) return {};
    return bad(expression, std::format("\"{}\" is not {}", constant.text, noun(shape)));
  }

  static Result<> bind_pattern(const Expression& expression, Node& node) {
    if (expression.match != Match::kMatches && expression.match != Match::kNotMatches) return {};
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(int64_t{1} << 20);
    node.pattern = std::make_unique<re2::RE2>(expression.value, options);
    if (node.pattern->ok()) return {};
    return Error(Code::kInvalid, std::format("failed to compile regular expression \"{}\": {}", expression.value,
                                             node.pattern->error()));
  }

  std::vector<Named> scope_;
  size_t variables_ = 0;
};

// One message, and what `any` and `all` stand at.
class Filter::Run {
 public:
  Run(const google::protobuf::Message& message, uint64_t& steps) : steps_(steps) {
    variables_.push_back({.type = type_of_message(*message.GetDescriptor()), .message = &message});
  }

  bool holds(const Node& node) {
    if (++steps_ > kMaxSteps) return false;
    switch (node.kind) {
      case Expression::Kind::kAnd:
        return std::ranges::all_of(node.parts, [this](const Node& one) { return holds(one); });
      case Expression::Kind::kOr:
        return std::ranges::any_of(node.parts, [this](const Node& one) { return holds(one); });
      case Expression::Kind::kNot: return !holds(node.parts.front());
      case Expression::Kind::kMatch: return match(node);
      case Expression::Kind::kAny:
      case Expression::Kind::kAll: break;
    }
    const bool any = node.kind == Expression::Kind::kAny;
    const std::optional<Cursor> at = find(node);
    const std::optional<Shape> shape = at ? shape_of(*at) : std::nullopt;
    bool found = !any;
    if (!shape || !is_collection(*shape)) return found;
    each(*at, [&](std::string_view key, int position, const Cursor& item) {
      if (node.key_variable != 0) {
        const Type type{.shape = position < 0 ? Shape::kText : Shape::kInteger};
        set(node.key_variable, {.type = type, .key = key, .number = position});
      }
      if (node.item_variable != 0) set(node.item_variable, item);
      found = holds(node.parts.front());
      return found != any && steps_ <= kMaxSteps;
    });
    return found;
  }

 private:
  void set(size_t variable, const Cursor& cursor) {
    if (variables_.size() <= variable) variables_.resize(variable + 1);
    variables_[variable] = cursor;
  }

  std::optional<Cursor> find(const Node& node) const {
    std::optional<Cursor> at = variables_[node.variable];
    for (const Node::Step& step : node.steps) {
      at = step.field != nullptr ? into_member(*at, *step.field, step.type) : into_element(*at, step.key);
      if (!at) break;
    }
    return at;
  }

  bool match(const Node& node) {
    const std::optional<Cursor> at = find(node);
    const std::optional<Shape> shape = at ? shape_of(*at) : std::nullopt;
    if (!shape) return when_absent(node.match);
    switch (node.match) {
      case Match::kEqual: return equals(*at, node.constant);
      case Match::kNotEqual: return !equals(*at, node.constant);
      case Match::kIn: return contains(*at, *shape, node.constant);
      case Match::kNotIn: return !contains(*at, *shape, node.constant);
      case Match::kIsEmpty: return is_empty(*at, *shape);
      case Match::kIsNotEmpty: return !is_empty(*at, *shape);
      case Match::kMatches: return *shape == Shape::kText && re2::RE2::PartialMatch(read_text(*at), *node.pattern);
      case Match::kNotMatches: return *shape != Shape::kText || !re2::RE2::PartialMatch(read_text(*at), *node.pattern);
      case Match::kIsNil: return is_collection(*shape) && size(*at) == 0;
      case Match::kIsNotNil: return !is_collection(*shape) || size(*at) > 0;
    }
    return false;
  }

  static bool is_empty(const Cursor& at, Shape shape) {
    if (is_collection(shape)) return size(at) == 0;
    return shape == Shape::kText && read_text(at).empty();
  }

  bool contains(const Cursor& at, Shape shape, const Constant& constant) {
    if (shape == Shape::kText) return read_text(at).find(constant.text) != std::string::npos;
    if (!is_collection(shape)) return false;
    bool found = false;
    each(at, [&](std::string_view key, int position, const Cursor& item) {
      ++steps_;
      found = position < 0 ? key == constant.text : equals(item, constant);
      return !found;
    });
    return found;
  }

  uint64_t& steps_;
  std::vector<Cursor> variables_;
};

Filter::Filter() = default;
Filter::Filter(Filter&&) noexcept = default;
Filter& Filter::operator=(Filter&&) noexcept = default;
Filter::~Filter() = default;

Result<Filter> Filter::make(std::string_view text, const google::protobuf::Descriptor& type) {
  STEPPE_TRY(const Expression expression, parse(text));
  return make(expression, type);
}

Result<Filter> Filter::make(const Expression& expression, const google::protobuf::Descriptor& type) {
  STEPPE_TRY(Node root, Binder(type).bind(expression));
  Filter filter;
  filter.root_ = std::make_unique<Node>(std::move(root));
  return filter;
}

Result<bool> Filter::matches(const google::protobuf::Message& message) {
  const bool found = Run(message, steps_).holds(*root_);
  if (steps_ <= kMaxSteps) return found;
  return Error(Code::kExhausted,
               std::format("the filter made more than {} comparisons: ask for fewer with a prefix, or without an `any` "
                           "inside another",
                           kMaxSteps));
}

bool Filter::uses(std::string_view field) const {
  std::vector<const Node*> left{root_.get()};
  while (!left.empty()) {
    const Node& node = *left.back();
    left.pop_back();
    if (node.variable == 0 && !node.steps.empty() && node.steps.front().key == field) return true;
    for (const Node& part : node.parts) left.push_back(&part);
  }
  return false;
}

}  // namespace steppe::filter
