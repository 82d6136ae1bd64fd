// Sprig's functions (masterminds.github.io/sprig), which consul-template offers as sprig_NAME: those that give the same
// result each time and make no keys or certificates.
#include <zlib.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/builtins.h"
#include "agent/lib/gotemplate/runes.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr int64_t kMaxItems = 1'000'000;

bool alike(const Value& a, const Value& b) { return a.kind() == b.kind() && (a.is_nil() || show(a) == show(b)); }

List items_of(const Value& value) { return value.list() == nullptr ? List() : *value.list(); }

// ---- Texts ----

std::string cut(int64_t count, const std::string& text) {
  const auto size = static_cast<int64_t>(text.size());
  if (count < 0) return -count >= size ? text : text.substr(static_cast<size_t>(size + count));
  return text.substr(0, static_cast<size_t>(std::min(count, size)));
}

std::string part(int64_t start, int64_t end, const std::string& text) {
  const auto size = static_cast<int64_t>(text.size());
  if (start < 0) return text.substr(0, static_cast<size_t>(std::clamp<int64_t>(end, 0, size)));
  if (end < 0 || end > size) end = size;
  return start >= end ? "" : text.substr(static_cast<size_t>(start), static_cast<size_t>(end - start));
}

Result<std::string> repeat(int64_t count, const std::string& text) {
  if (count < 0 || static_cast<uint64_t>(count) * std::max<size_t>(text.size(), 1) > (16u << 20))
    return {Code::kExhausted, "repeat makes 16 MiB at most"};
  std::string out;
  for (int64_t i = 0; i < count; ++i) out += text;
  return out;
}

Result<std::string> indented(int64_t spaces, const std::string& text) {
  STEPPE_TRY(const std::string pad, repeat(spaces, " "));
  return pad + replace_all(text, "\n", "\n" + pad);
}

std::string quotes(Arguments arguments, char mark) {
  Texts out;
  for (const Value& value : arguments) {
    if (!value.is_nil())
      out.push_back(mark == '"' ? quote_text(show(value), Quote::kPlain) : std::format("'{}'", show(value)));
  }
  return join(out, " ");
}

std::string base_name(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  const size_t slash = path.rfind('/');
  return path.empty() ? "." : path == "/" || slash == path.npos ? path : path.substr(slash + 1);
}

// path.Clean.
std::string clean_path(const std::string& path) {
  const bool rooted = path.starts_with('/');
  Texts kept;
  for (const std::string_view name : split(path, '/')) {
    if (name.empty() || name == ".") continue;
    if (name != "..") kept.emplace_back(name);
    else if (!kept.empty() && kept.back() != "..") kept.pop_back();
    else if (!rooted) kept.emplace_back(name);
  }
  const std::string out = (rooted ? "/" : "") + join(kept, "/");
  return out.empty() ? "." : out;
}

// ---- Lists and maps ----

Result<Value> count_up(int64_t start, int64_t stop, int64_t step) {
  if (step == 0 || (stop - start) / step > kMaxItems)
    return Error(Code::kExhausted, std::format("a list has {} numbers at most", kMaxItems));
  List out;
  for (int64_t i = start; step > 0 ? i < stop : i > stop; i += step) out.emplace_back(i);
  return Value(std::move(out));
}

Value dictionary(Arguments arguments) {
  Map out;
  for (size_t i = 0; i < arguments.size(); i += 2)
    out.entries[show(arguments[i])] = i + 1 < arguments.size() ? arguments[i + 1] : Value("");
  return out;
}

Value numbered(const Texts& parts) {
  Map out;
  out.zero = Value("");
  for (size_t i = 0; i < parts.size(); ++i) out.entries[std::format("_{}", i)] = Value(parts[i]);
  return out;
}

List unique(const List& items) {
  List out;
  for (const Value& item : items) {
    if (std::ranges::none_of(out, [&](const Value& known) { return alike(known, item); })) out.push_back(item);
  }
  return out;
}

List filtered(List items, const std::function<bool(const Value&)>& drop) {
  std::erase_if(items, drop);
  return items;
}

Value picked(Arguments arguments, bool keep) {
  Map out;
  if (arguments.empty() || arguments[0].map() == nullptr) return out;
  for (const auto& [key, value] : arguments[0].map()->entries) {
    const bool named = std::ranges::any_of(arguments.subspan(1), [&](const Value& name) { return show(name) == key; });
    if (named == keep) out.entries[key] = value;
  }
  return out;
}

// The last argument is the map, the one before it the default.
Result<Value> dig(Arguments arguments) {
  if (arguments.size() < 3) return Error(Code::kInvalid, "dig needs at least three arguments");
  Value at = arguments.back();
  for (const Value& key : arguments.first(arguments.size() - 2)) {
    const auto found = at.map() == nullptr ? std::map<std::string, Value, std::less<>>::const_iterator()
                                           : at.map()->entries.find(show(key));
    if (at.map() == nullptr || found == at.map()->entries.end()) return arguments[arguments.size() - 2];
    at = Value(found->second);
  }
  return at;
}

std::string kind_name(const Value& value) {
  switch (value.kind()) {
    case Value::Kind::kNil: return "invalid";
    case Value::Kind::kList: return "slice";
    case Value::Kind::kMap: return "map";
    case Value::Kind::kRecord: return "struct";
    case Value::Kind::kObject: return "ptr";
    default: return type_name(value);
  }
}

void add_paths(Functions& out) {
  out["base"] = typed(+base_name);
  out["clean"] = typed(+[](const std::string& path) { return clean_path(path); });
  out["dir"] = typed(+[](const std::string& path) {
    return clean_path(path.substr(0, path.rfind('/') == path.npos ? 0 : path.rfind('/') + 1));
  });
  out["ext"] = typed(+[](const std::string& path) {
    const std::string name = path.ends_with('/') ? "" : base_name(path);
    return name.rfind('.') == name.npos ? "" : name.substr(name.rfind('.'));
  });
  out["isAbs"] = typed(+[](const std::string& path) { return path.starts_with('/'); });
}

void add_texts(Functions& out) {
  out["trim"] = typed(+[](const std::string& text) { return std::string(trim(text)); });
  out["trimAll"] = out["trimall"] =
      typed(+[](const std::string& set, const std::string& text) { return trim_set(text, set); });
  for (const auto& [ours, theirs] : {std::pair("trimPrefix", "trimPrefix"),
                                     {"trimSuffix", "trimSuffix"},
                                     {"toUpper", "upper"},
                                     {"toLower", "lower"},
                                     {"toTitle", "title"},
                                     {"base64Encode", "b64enc"},
                                     {"base64Decode", "b64dec"},
                                     {"replaceAll", "replace"},
                                     {"toJSON", "toJson"},
                                     {"toJSONPretty", "toPrettyJson"},
                                     {"toUnescapedJSON", "toRawJson"},
                                     {"parseJSON", "fromJson"},
                                     {"regexMatch", "regexMatch"},
                                     {"sha256Hex", "sha256sum"}}) {
    Functions known;
    add_text_functions(known);
    add_data_functions(known);
    out[theirs] = known[ours];
  }
  out["join"] = typed(+[](const std::string& glue, const Value& items) {
    Texts parts;
    for (const Value& item : items.list() != nullptr ? *items.list() : List{items}) {
      if (!item.is_nil()) parts.push_back(show(item));
    }
    return join(parts, glue);
  });
  out["trunc"] = typed(+cut);
  out["substr"] = typed(+part);
  out["repeat"] = typed(+repeat);
  out["indent"] = typed(+indented);
  out["nindent"] = typed(+[](int64_t spaces, const std::string& text) -> Result<std::string> {
    STEPPE_TRY(const std::string inside, indented(spaces, text));
    return "\n" + inside;
  });
  out["abbrev"] = typed(+[](int64_t width, const std::string& text) {
    return width < 4 || static_cast<size_t>(width) >= text.size()
               ? text
               : text.substr(0, static_cast<size_t>(width - 3)) + "...";
  });
  out["nospace"] = typed(+[](std::string text) {
    std::erase_if(text, [](char c) { return std::string_view(" \t\r\n\v\f").contains(c); });
    return text;
  });
  out["contains"] = typed(+[](const std::string& wanted, const std::string& text) { return text.contains(wanted); });
  out["hasPrefix"] =
      typed(+[](const std::string& wanted, const std::string& text) { return text.starts_with(wanted); });
  out["hasSuffix"] = typed(+[](const std::string& wanted, const std::string& text) { return text.ends_with(wanted); });
  out["quote"] = [](Arguments arguments) -> Result<Value> { return Value(quotes(arguments, '"')); };
  out["squote"] = [](Arguments arguments) -> Result<Value> { return Value(quotes(arguments, '\'')); };
  out["cat"] = [](Arguments arguments) -> Result<Value> {
    Texts out;
    for (const Value& value : arguments) {
      if (!value.is_nil()) out.push_back(show(value));
    }
    return Value(join(out, " "));
  };
  out["plural"] =
      typed(+[](const std::string& one, const std::string& many, int64_t count) { return count == 1 ? one : many; });
  out["toString"] = typed(+[](const Value& value) { return show(value); });
  out["regexReplaceAll"] = typed(+[](const std::string& pattern, std::string text, const std::string& replacement) {
    return regex_replace(pattern, replacement, std::move(text));
  });
  out["fail"] = typed(+[](const std::string& why) { return Result<std::string>(Code::kInvalid, why); });
}

void add_checksums(Functions& out) {
  out["sha1sum"] = typed(+[](const std::string& text) { return hash_hex("SHA1", text); });
  out["sha512sum"] = typed(+[](const std::string& text) { return hash_hex("SHA512", text); });
  out["adler32sum"] = typed(+[](const std::string& text) {
    return std::to_string(::adler32(1, reinterpret_cast<const Bytef*>(text.data()), static_cast<uInt>(text.size())));
  });
}

void add_numbers(Functions& out) {
  const auto fold = [](int64_t (*step)(int64_t, int64_t)) {
    return [step](Arguments arguments) -> Result<Value> {
      int64_t sum = arguments.empty() ? 0 : number_of(arguments[0]);
      for (size_t i = 1; i < arguments.size(); ++i) sum = step(sum, number_of(arguments[i]));
      return Value(sum);
    };
  };
  out["add"] = fold(
      [](int64_t a, int64_t b) { return static_cast<int64_t>(static_cast<uint64_t>(a) + static_cast<uint64_t>(b)); });
  out["mul"] = fold(
      [](int64_t a, int64_t b) { return static_cast<int64_t>(static_cast<uint64_t>(a) * static_cast<uint64_t>(b)); });
  out["max"] = out["biggest"] = fold([](int64_t a, int64_t b) { return std::max(a, b); });
  out["min"] = fold([](int64_t a, int64_t b) { return std::min(a, b); });
  out["sub"] = typed(+[](const Value& a, const Value& b) {
    return static_cast<int64_t>(static_cast<uint64_t>(number_of(a)) - static_cast<uint64_t>(number_of(b)));
  });
  out["add1"] = typed(+[](const Value& a) { return static_cast<int64_t>(static_cast<uint64_t>(number_of(a)) + 1); });
  for (const bool rest : {false, true}) {
    out[rest ? "mod" : "div"] = [rest](Arguments arguments) -> Result<Value> {
      if (arguments.size() != 2) return Error(Code::kInvalid, "wrong number of args: want 2");
      const int64_t a = number_of(arguments[0]), b = number_of(arguments[1]);
      if (b == 0) return Error(Code::kInvalid, "integer divide by zero");
      if (b == -1) return Value(rest ? int64_t{0} : static_cast<int64_t>(0 - static_cast<uint64_t>(a)));
      return Value(rest ? a % b : a / b);
    };
  }
  out["int"] = out["int64"] = typed(+[](const Value& value) { return number_of(value); });
  out["atoi"] = typed(+[](const std::string& text) { return parse_int(text).value_or(0); });
  out["float64"] = typed(+[](const Value& value) { return real_of(value); });
  out["ceil"] = typed(+[](const Value& value) { return std::ceil(real_of(value)); });
  out["floor"] = typed(+[](const Value& value) { return std::floor(real_of(value)); });
  out["round"] = [](Arguments arguments) -> Result<Value> {
    if (arguments.size() < 2 || arguments.size() > 3) return Error(Code::kInvalid, "wrong number of args: want 2 or 3");
    const double scale = std::pow(10.0, static_cast<double>(std::clamp<int64_t>(number_of(arguments[1]), -300, 300)));
    const double scaled = real_of(arguments[0]) * scale;
    if (arguments.size() == 2) return Value(std::round(scaled) / scale);
    return Value((scaled - std::trunc(scaled) >= real_of(arguments[2]) ? std::ceil(scaled) : std::floor(scaled)) /
                 scale);
  };
  out["until"] = typed(+[](int64_t stop) { return count_up(0, stop, stop < 0 ? -1 : 1); });
  out["untilStep"] = typed(+count_up);
}

void add_lists(Functions& out) {
  out["list"] = out["tuple"] = [](Arguments arguments) -> Result<Value> {
    return Value(List(arguments.begin(), arguments.end()));
  };
  out["first"] = typed(+[](const Value& list) { return items_of(list).empty() ? Value() : items_of(list).front(); });
  out["last"] = typed(+[](const Value& list) { return items_of(list).empty() ? Value() : items_of(list).back(); });
  out["rest"] = typed(+[](List items) { return items.empty() ? items : List(items.begin() + 1, items.end()); });
  out["initial"] = typed(+[](List items) { return items.empty() ? items : List(items.begin(), items.end() - 1); });
  out["reverse"] = typed(+[](List items) {
    std::ranges::reverse(items);
    return items;
  });
  out["append"] = out["push"] = typed(+[](List items, Value item) {
    items.push_back(std::move(item));
    return items;
  });
  out["prepend"] = typed(+[](List items, Value item) {
    items.insert(items.begin(), std::move(item));
    return items;
  });
  out["uniq"] = typed(+[](const List& items) { return unique(items); });
  out["compact"] =
      typed(+[](List items) { return filtered(std::move(items), [](const Value& item) { return !item.truth(); }); });
  out["has"] = typed(+[](Value wanted, const Value& list) {
    return std::ranges::any_of(items_of(list), [&](const Value& item) { return alike(item, wanted); });
  });
  out["without"] = [](Arguments arguments) -> Result<Value> {
    if (arguments.empty()) return Error(Code::kInvalid, "without needs a list");
    return Value(filtered(items_of(arguments[0]), [&](const Value& item) {
      return std::ranges::any_of(arguments.subspan(1), [&](const Value& one) { return alike(one, item); });
    }));
  };
  out["concat"] = [](Arguments arguments) -> Result<Value> {
    List all;
    for (const Value& list : arguments) std::ranges::copy(items_of(list), std::back_inserter(all));
    return Value(std::move(all));
  };
  out["sortAlpha"] = typed(+[](Texts texts) {
    std::ranges::sort(texts);
    return text_list(texts);
  });
  out["toStrings"] = typed(+[](const Texts& texts) { return text_list(texts); });
  out["splitList"] = typed(
      +[](const std::string& separator, const std::string& text) { return text_list(split_text(text, separator)); });
  out["split"] = typed(
      +[](const std::string& separator, const std::string& text) { return numbered(split_text(text, separator)); });
}

void add_maps(Functions& out) {
  out["dict"] = [](Arguments arguments) -> Result<Value> { return dictionary(arguments); };
  out["get"] =
      typed(+[](Map map, const std::string& key) { return map.entries.contains(key) ? map.entries[key] : Value(""); });
  out["hasKey"] = typed(+[](const Map& map, const std::string& key) { return map.entries.contains(key); });
  out["keys"] = [](Arguments arguments) -> Result<Value> {
    List all;
    for (const Value& map : arguments) {
      if (map.map() != nullptr)
        std::ranges::transform(map.map()->entries, std::back_inserter(all),
                               [](const auto& entry) { return Value(entry.first); });
    }
    return Value(std::move(all));
  };
  out["values"] = typed(+[](Map map) {
    List all;
    std::ranges::transform(map.entries, std::back_inserter(all), [](const auto& entry) { return entry.second; });
    return all;
  });
  out["pick"] = [](Arguments arguments) -> Result<Value> { return picked(arguments, true); };
  out["omit"] = [](Arguments arguments) -> Result<Value> { return picked(arguments, false); };
  out["dig"] = dig;
}

void add_choices(Functions& out) {
  out["default"] = [](Arguments arguments) -> Result<Value> {
    if (arguments.empty()) return Error(Code::kInvalid, "default needs a value");
    return arguments.size() > 1 && arguments.back().truth() ? arguments.back() : arguments.front();
  };
  out["empty"] = typed(+[](const Value& value) { return !value.truth(); });
  out["coalesce"] = [](Arguments arguments) -> Result<Value> {
    const auto found = std::ranges::find_if(arguments, [](const Value& value) { return value.truth(); });
    return found == arguments.end() ? Value() : *found;
  };
  out["all"] = [](Arguments arguments) -> Result<Value> {
    return Value(std::ranges::all_of(arguments, [](const Value& value) { return value.truth(); }));
  };
  out["any"] = [](Arguments arguments) -> Result<Value> {
    return Value(std::ranges::any_of(arguments, [](const Value& value) { return value.truth(); }));
  };
  out["ternary"] = typed(+[](const Value& yes, const Value& no, bool which) { return which ? yes : no; });
  out["typeOf"] = typed(+[](const Value& value) { return type_name(value); });
  out["typeIs"] = typed(+[](const std::string& name, const Value& value) { return type_name(value) == name; });
  out["kindOf"] = typed(+[](const Value& value) { return kind_name(value); });
  out["kindIs"] = typed(+[](const std::string& name, const Value& value) { return kind_name(value) == name; });
  out["deepEqual"] = typed(+[](const Value& a, const Value& b) { return alike(a, b); });
}

}  // namespace

int64_t number_of(const Value& value) {
  if (value.integer() != nullptr) return *value.integer();
  if (value.natural() != nullptr) return static_cast<int64_t>(*value.natural());
  if (value.boolean() != nullptr) return *value.boolean() ? 1 : 0;
  if (value.real() != nullptr) return std::fabs(*value.real()) < 9e18 ? static_cast<int64_t>(*value.real()) : 0;
  if (value.text() == nullptr && value.object() == nullptr) return 0;
  const std::string shown = show(value);
  std::string_view text = shown;
  if (const size_t dot = text.find('.'); dot != text.npos && text.find_first_not_of('0', dot + 1) == text.npos)
    text = text.substr(0, dot);
  int64_t hexadecimal = 0;
  if (!text.starts_with("0x")) return parse_int(text).value_or(0);
  return std::from_chars(text.data() + 2, text.data() + text.size(), hexadecimal, 16).ptr == text.data() + text.size()
             ? hexadecimal
             : 0;
}
double real_of(const Value& value) {
  if (value.real() != nullptr) return *value.real();
  return value.text() != nullptr ? parse_double(*value.text()).value_or(0) : static_cast<double>(number_of(value));
}

void add_sprig_functions(Functions& out) {
  Functions all;
  add_texts(all);
  add_checksums(all);
  add_paths(all);
  add_numbers(all);
  add_lists(all);
  add_maps(all);
  add_choices(all);
  add_sprig_words(all);
  add_sprig_collections(all);
  add_sprig_versions(all);
  // Sprig's "must" forms return an error where the plain ones panic. Here both do.
  for (const std::string name :
       {"Append",     "Chunk",     "Compact",      "DeepCopy",   "First",           "FromJson",
        "Has",        "Initial",   "Last",         "Merge",      "MergeOverwrite",  "Prepend",
        "Push",       "RegexFind", "RegexFindAll", "RegexMatch", "RegexReplaceAll", "RegexReplaceAllLiteral",
        "RegexSplit", "Rest",      "Reverse",      "Slice",      "ToJson",          "ToPrettyJson",
        "ToRawJson",  "Uniq",      "Without"}) {
    all["must" + name] = all.at(lower(name.substr(0, 1)) + name.substr(1));
  }
  all["fromJson"] =
      typed(+[](const std::string& text) { return text.empty() ? Value() : parse_json(text).value_or(Value()); });
  for (const std::string name : {"Base", "Clean", "Dir", "Ext", "IsAbs"})
    all["os" + name] = all.at(lower(name.substr(0, 1)) + name.substr(1));
  for (auto& [name, function] : all) out["sprig_" + name] = std::move(function);
}

}  // namespace steppe::gotemplate
