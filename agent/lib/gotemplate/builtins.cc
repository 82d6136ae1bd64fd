#include "agent/lib/gotemplate/builtins.h"

#include <algorithm>
#include <format>

#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/runes.h"
#include "agent/lib/url/percent_encoding.h"

namespace steppe::gotemplate {
namespace {

using Arguments = std::span<const Value>;

Error wrong(std::string why) { return {Code::kInvalid, std::move(why)}; }

Result<size_t> position(const Value& index, size_t limit) {
  if (index.is_nil()) return wrong("cannot index a list or text with nil");
  const bool whole = index.kind() == Value::Kind::kInt || index.kind() == Value::Kind::kUint;
  if (!whole) return wrong(std::format("cannot index a list or text with a {}", type_name(index)));
  const bool inside = index.integer() != nullptr
                          ? *index.integer() >= 0 && static_cast<uint64_t>(*index.integer()) <= limit
                          : *index.natural() <= limit;
  if (!inside) return wrong(std::format("index out of range: {}", show(index)));
  return index.integer() != nullptr ? static_cast<size_t>(*index.integer()) : static_cast<size_t>(*index.natural());
}

Result<Value> length(Arguments arguments) {
  const Value& value = arguments[0];
  if (value.text() != nullptr) return Value(static_cast<int64_t>(value.text()->size()));
  if (value.list() != nullptr) return Value(static_cast<int64_t>(value.list()->size()));
  if (value.map() != nullptr) return Value(static_cast<int64_t>(value.map()->entries.size()));
  return wrong(value.is_nil() ? "len of nil" : std::format("len of type {}", type_name(value)));
}

Result<Value> index(Arguments arguments) {
  if (arguments[0].is_nil()) return wrong("index of untyped nil");
  Value value = arguments[0];
  for (const Value& next : arguments.subspan(1)) {
    STEPPE_TRY(value, index_of(value, next));
  }
  return value;
}

Result<Value> slice(Arguments arguments) {
  const Value& value = arguments[0];
  if (value.text() == nullptr && value.list() == nullptr)
    return wrong(value.is_nil() ? "slice of untyped nil"
                                : std::format("can't slice item of type {}", type_name(value)));
  if (arguments.size() > 4 || (arguments.size() == 4 && value.text() != nullptr))
    return wrong("too many slice indexes");
  const size_t size = value.text() != nullptr ? value.text()->size() : value.list()->size();
  size_t at[3] = {0, size, size};
  for (size_t i = 1; i < arguments.size(); ++i) {
    STEPPE_TRY(at[i - 1], position(arguments[i], size));
  }
  if (at[0] > at[1] || at[1] > at[2])
    return wrong(
        std::format("invalid slice index: {} > {}", at[0] > at[1] ? at[0] : at[1], at[0] > at[1] ? at[1] : at[2]));
  if (value.text() != nullptr) return Value(value.text()->substr(at[0], at[1] - at[0]));
  const List& items = *value.list();
  return Value(List(items.begin() + static_cast<ptrdiff_t>(at[0]), items.begin() + static_cast<ptrdiff_t>(at[1])));
}

// What would be printed: nil is text by then.
std::string text_of(Arguments arguments) {
  List shown(arguments.begin(), arguments.end());
  std::ranges::replace_if(shown, [](const Value& value) { return value.is_nil(); }, Value("<no value>"));
  return sprint(shown);
}

Result<Value> html(Arguments arguments) {
  std::string out;
  for (const char c : text_of(arguments)) {
    switch (c) {
      case '\0': append_rune(out, kReplacementRune); break;
      case '"': out += "&#34;"; break;
      case '\'': out += "&#39;"; break;
      case '&': out += "&amp;"; break;
      case '<': out += "&lt;"; break;
      case '>': out += "&gt;"; break;
      default: out += c;
    }
  }
  return Value(std::move(out));
}

Result<Value> js(Arguments arguments) {
  const std::string text = text_of(arguments);
  std::string out;
  for (std::string_view rest = text; !rest.empty();) {
    const uint32_t rune = take_rune(rest);
    if (rune < 0x80 && std::string_view("<>&=").contains(static_cast<char>(rune))) {
      out += std::format("\\u{:04X}", rune);
    } else if (rune == '\\' || rune == '\'' || rune == '"') {
      out += '\\';
      out += static_cast<char>(rune);
    } else if (rune < ' ' || rune == 0x7f || (rune >= 0x80 && quote_rune(rune, Quote::kPlain).starts_with("'\\"))) {
      out += std::format("\\u{:04X}", rune);
    } else {
      append_rune(out, rune);
    }
  }
  return Value(std::move(out));
}

Result<Value> urlquery(Arguments arguments) { return Value(form_encode(text_of(arguments))); }

Result<Value> equals_any(Arguments arguments) {
  if (arguments.size() < 2) return wrong("missing argument for comparison");
  for (const Value& other : arguments.subspan(1)) {
    STEPPE_TRY(const bool same, equal(arguments[0], other));
    if (same) return Value(true);
  }
  return Value(false);
}

// lt, le, gt, ge from "less" and "equal", as Go has them.
Function ordering(bool swap, bool or_equal) {
  return [swap, or_equal](Arguments arguments) -> Result<Value> {
    const Value &a = arguments[swap ? 1 : 0], &b = arguments[swap ? 0 : 1];
    STEPPE_TRY(const bool before, less(a, b));
    if (before || !or_equal) return Value(before);
    STEPPE_TRY(const bool same, equal(a, b));
    return Value(same);
  };
}

// Says what is missing, as Go's types do.
Function counted(std::string name, size_t least, size_t most, Function function) {
  return [name = std::move(name), least, most, function = std::move(function)](Arguments arguments) -> Result<Value> {
    if (arguments.size() >= least && arguments.size() <= most) return function(arguments);
    return wrong(std::format("wrong number of args for {}: want {}{} got {}", name, most > least ? "at least " : "",
                             least, arguments.size()));
  };
}

// Go refuses to compare these. Stored templates may do it, and keep their meaning.
bool meets_json_number(const Value& a, const Value& b) {
  return (a.is_json_number() && b.is_number()) || (a.is_number() && b.is_json_number());
}

}  // namespace

Result<Value> index_of(const Value& value, const Value& index) {
  if (value.map() != nullptr) {
    if (index.text() == nullptr) return wrong(std::format("a map's key is a text, not a {}", type_name(index)));
    const auto found = value.map()->entries.find(*index.text());
    return found == value.map()->entries.end() ? value.map()->zero : found->second;
  }
  if (value.is_nil()) return wrong("index of nil");
  if (value.text() == nullptr && value.list() == nullptr)
    return wrong(std::format("can't index item of type {}", type_name(value)));
  const size_t size = value.text() != nullptr ? value.text()->size() : value.list()->size();
  STEPPE_TRY(const size_t at, position(index, size));
  if (at == size) return wrong(std::format("index out of range: {}", at));
  if (value.list() != nullptr) return (*value.list())[at];
  return Value(uint64_t{static_cast<unsigned char>((*value.text())[at])});
}

Result<bool> equal(const Value& a, const Value& b) {
  if (meets_json_number(a, b)) return equal(a.as_number(), b.as_number());
  if (a.is_nil() || b.is_nil()) return a.is_nil() && b.is_nil();
  if (a.integer() != nullptr && b.natural() != nullptr)
    return *a.integer() >= 0 && static_cast<uint64_t>(*a.integer()) == *b.natural();
  if (a.natural() != nullptr && b.integer() != nullptr) return equal(b, a);
  if (a.kind() != b.kind())
    return wrong(std::format("incompatible types for comparison: {} and {}", type_name(a), type_name(b)));
  switch (a.kind()) {
    case Value::Kind::kBool: return *a.boolean() == *b.boolean();
    case Value::Kind::kInt: return *a.integer() == *b.integer();
    case Value::Kind::kUint: return *a.natural() == *b.natural();
    case Value::Kind::kFloat: return *a.real() == *b.real();
    case Value::Kind::kText: return *a.text() == *b.text();
    case Value::Kind::kObject: return *a.object() == *b.object();
    default: return wrong(std::format("non-comparable type {}", type_name(a)));
  }
}

Result<bool> less(const Value& a, const Value& b) {
  if (meets_json_number(a, b)) return less(a.as_number(), b.as_number());
  if (a.integer() != nullptr && b.natural() != nullptr)
    return *a.integer() < 0 || static_cast<uint64_t>(*a.integer()) < *b.natural();
  if (a.natural() != nullptr && b.integer() != nullptr)
    return *b.integer() >= 0 && *a.natural() < static_cast<uint64_t>(*b.integer());
  const auto ordered = [](const Value& value) { return value.is_number() || value.text() != nullptr; };
  if (!ordered(a) || !ordered(b)) return wrong("invalid type for comparison");
  if (a.kind() != b.kind())
    return wrong(std::format("incompatible types for comparison: {} and {}", type_name(a), type_name(b)));
  if (a.text() != nullptr) return *a.text() < *b.text();
  if (a.real() != nullptr) return *a.real() < *b.real();
  return a.integer() != nullptr ? *a.integer() < *b.integer() : *a.natural() < *b.natural();
}

const Functions& builtins() {
  static const Functions functions = [] {
    constexpr size_t kAny = SIZE_MAX;
    Functions out;
    const auto add = [&out](const char* name, size_t least, size_t most, Function function) {
      out.emplace(name, counted(name, least, most, std::move(function)));
    };
    add("len", 1, 1, length);
    add("index", 1, kAny, index);
    add("slice", 1, kAny, slice);
    add("not", 1, 1, [](Arguments arguments) -> Result<Value> { return Value(!arguments[0].truth()); });
    add("eq", 1, kAny, equals_any);
    add("ne", 2, 2, [](Arguments arguments) -> Result<Value> {
      STEPPE_TRY(const bool same, equal(arguments[0], arguments[1]));
      return Value(!same);
    });
    add("lt", 2, 2, ordering(false, false));
    add("le", 2, 2, ordering(false, true));
    add("gt", 2, 2, ordering(true, false));
    add("ge", 2, 2, ordering(true, true));
    add("print", 0, kAny, [](Arguments arguments) -> Result<Value> { return Value(sprint(arguments)); });
    add("println", 0, kAny, [](Arguments arguments) -> Result<Value> { return Value(sprintln(arguments)); });
    add("printf", 1, kAny, [](Arguments arguments) -> Result<Value> {
      if (arguments[0].text() == nullptr)
        return wrong(std::format("the format is a text, not a {}", type_name(arguments[0])));
      return Value(sprintf(*arguments[0].text(), arguments.subspan(1)));
    });
    add("html", 0, kAny, html);
    add("js", 0, kAny, js);
    add("urlquery", 0, kAny, urlquery);
    add("call", 1, kAny, [](Arguments arguments) -> Result<Value> {
      return wrong(std::format("call of a {}, which is no function", type_name(arguments[0])));
    });
    return out;
  }();
  return functions;
}

}  // namespace steppe::gotemplate
