#pragma once

#include <format>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/value.h"

// Functions of templates as plain functions of C++: types say what arguments there are, as in Go.
namespace steppe::gotemplate {

using Arguments = std::span<const Value>;
using Texts = std::vector<std::string>;

inline Error unfit(const Value& value, std::string_view wanted) {
  return {Code::kInvalid, std::format("wrong type for value; expected {}; got {}", wanted, type_name(value))};
}

template <class T>
Result<T> argument_as(const Value& value) {
  if constexpr (std::is_same_v<T, Value>) {
    return value;
  } else if constexpr (std::is_same_v<T, std::string>) {
    return value.text() != nullptr ? Result<T>(*value.text()) : Result<T>(unfit(value, "string"));
  } else if constexpr (std::is_same_v<T, bool>) {
    return value.boolean() != nullptr ? Result<T>(*value.boolean()) : Result<T>(unfit(value, "bool"));
  } else if constexpr (std::is_same_v<T, int64_t>) {
    if (value.natural() != nullptr && *value.natural() <= INT64_MAX) return static_cast<int64_t>(*value.natural());
    const Value number = value.as_number();
    return number.integer() != nullptr ? Result<T>(*number.integer()) : Result<T>(unfit(value, "int"));
  } else if constexpr (std::is_same_v<T, List>) {
    return value.list() != nullptr ? Result<T>(*value.list()) : Result<T>(unfit(value, "a list"));
  } else if constexpr (std::is_same_v<T, Map>) {
    return value.map() != nullptr ? Result<T>(*value.map()) : Result<T>(unfit(value, "a map"));
  } else {
    static_assert(std::is_same_v<T, Texts>);
    if (value.list() == nullptr) return unfit(value, "a list of strings");
    Texts out;
    for (const Value& item : *value.list()) out.push_back(show(item));
    return out;
  }
}

template <class R>
Result<Value> as_value(R result) {
  if constexpr (requires { result.ok(); }) {
    if (!result.ok()) return std::move(result).error();
    return Value(*std::move(result));
  } else {
    return Value(std::move(result));
  }
}

template <class R, class... P, size_t... I>
Result<Value> call_typed(R (*function)(P...), Arguments arguments, std::index_sequence<I...>) {
  auto given = std::tuple(argument_as<std::remove_cvref_t<P>>(arguments[I])...);
  const Error* wrong = nullptr;
  ((wrong = wrong == nullptr && !std::get<I>(given).ok() ? &std::get<I>(given).error() : wrong), ...);
  if (wrong != nullptr) return *wrong;
  return as_value(function(*std::move(std::get<I>(given))...));
}

template <class R, class... P>
Function typed(R (*function)(P...)) {
  return [function](Arguments arguments) -> Result<Value> {
    if (arguments.size() == sizeof...(P)) return call_typed(function, arguments, std::index_sequence_for<P...>());
    return Error(Code::kInvalid, std::format("wrong number of args: want {} got {}", sizeof...(P), arguments.size()));
  };
}

// The last argument as a list of all that are left, as of Go's "...".
inline Value text_list(const Texts& texts) { return Value(List(texts.begin(), texts.end())); }

void add_text_functions(Functions& out);
void add_data_functions(Functions& out);
void add_number_functions(Functions& out);
void add_sprig_functions(Functions& out);
// Parts of the last, by their names without the prefix.
void add_sprig_words(Functions& out);
void add_sprig_collections(Functions& out);
void add_sprig_versions(Functions& out);

// Shared between families.
int64_t number_of(const Value& value);  // what Sprig makes of any value where it wants a number: 0 of what is none
double real_of(const Value& value);
Result<Value> parse_json(const std::string& text);
enum class Escape : uint8_t { kHtml, kNone };
std::string to_json(const Value& value, std::string_view indent, Escape escape);
std::vector<std::string> split_text(std::string_view text, std::string_view separator);  // strings.Split
std::string replace_all(const std::string& text, std::string_view from, std::string_view to);
std::string trim_set(std::string_view text, std::string_view set);
Result<Value> regex_replace(const std::string& pattern, const std::string& replacement, std::string text);
Result<bool> regex_match(const std::string& pattern, const std::string& text);
// The first `most` matches, as parts of `text`; all of them if it is negative.
Result<std::vector<std::string_view>> regex_matches(const std::string& pattern, std::string_view text, int64_t most);
std::string hash_hex(const char* kind, std::string_view text);

}  // namespace steppe::gotemplate
