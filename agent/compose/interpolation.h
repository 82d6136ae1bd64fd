#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

// Variables, .env files and command lines, by the rules of the Compose specification. Pure.
namespace steppe::compose {

using Variables = std::map<std::string, std::string, std::less<>>;
using Lookup = std::function<std::optional<std::string_view>(std::string_view name)>;

// `variables` must outlive the result.
Lookup lookup_in(const Variables& variables);

// Where a text has the value of a variable, or its default.
struct VariableUse {
  std::string name;
  size_t at = 0, size = 0;
  bool is_private = false;  // It is no default from the file.
  std::optional<std::string> alternative = {};  // `other` of ${NAME:+other}, as it is written
};

struct Interpolated {
  std::string text;
  std::vector<VariableUse> uses;  // in order; not those inside a default
  std::set<std::string> used;  // the variables whose values are in the text
  std::set<std::string> unset;  // those that became empty for want of a value or a default
};

// Whether it has only letters, digits and _, and begins with no digit.
bool is_variable_name(std::string_view text);

// Replaces $NAME, ${NAME} and ${NAME:-default} with their kin; $$ is a dollar sign. Errors repeat no value.
Result<Interpolated> interpolate(std::string_view text, const Lookup& lookup);

struct EnvEntry {
  std::string name, value;
  uint32_t line = 0;
};
struct EnvFile {
  std::vector<EnvEntry> entries;
  std::vector<std::string> notes;
};

enum class EnvFormat : uint8_t { kInterpolated, kRaw };
// A value is interpolated from `outer`, and then from the entries before it. Errors have the line, and repeat no value.
Result<EnvFile> parse_env_file(const std::string& name, std::string_view text, const Lookup& outer, EnvFormat format);

// Returns the line, with its line feed, from which parse_env_file() reads exactly this value.
std::string env_line(std::string_view name, std::string_view value);

// Splits a command at white space, with a shell's quotes and backslashes, but without a shell. As in Docker, \n
// and \t are escapes, and `a b` and $(a b) stay one word as they are written.
struct Words {
  std::vector<std::string> words;
  bool is_cut = false;  // Docker ends the command at an unquoted ; & | < or >, and so does this
};
Result<Words> split_words(std::string_view text);

}  // namespace steppe::compose
