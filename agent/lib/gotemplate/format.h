#pragma once

#include <span>
#include <string>
#include <string_view>

#include "agent/lib/gotemplate/value.h"

// Go's fmt (pkg.go.dev/fmt): text of values, as templates print them and as their printf does.
namespace steppe::gotemplate {

std::string sprint(std::span<const Value> arguments);  // spaces between what is no text on both sides
std::string sprintln(std::span<const Value> arguments);
// What is wrong with a format stands in its result, as in Go: "%!d(string=hi)".
std::string sprintf(std::string_view format, std::span<const Value> arguments);
inline std::string show(const Value& value) { return sprint({&value, 1}); }

std::string type_name(const Value& value);  // "map[string]string"

// strconv.FormatFloat with 64 bits; a negative precision is the shortest that reads back the same.
std::string format_float(double value, char verb, int precision);

}  // namespace steppe::gotemplate
