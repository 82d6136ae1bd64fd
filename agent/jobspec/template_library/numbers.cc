#include <algorithm>
#include <array>
#include <cmath>

#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/runes.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

constexpr int64_t kMaxLoop = 1'000'000;

enum class Operation : uint8_t { kAdd, kSubtract, kMultiply, kDivide, kModulo, kMinimum, kMaximum };

// As Go calculates: whole numbers wrap.
Result<Value> whole(Operation how, int64_t a, int64_t b) {
  const auto ua = static_cast<uint64_t>(a), ub = static_cast<uint64_t>(b);
  switch (how) {
    case Operation::kAdd: return Value(static_cast<int64_t>(ua + ub));
    case Operation::kSubtract: return Value(static_cast<int64_t>(ua - ub));
    case Operation::kMultiply: return Value(static_cast<int64_t>(ua * ub));
    case Operation::kMinimum: return Value(std::min(a, b));
    case Operation::kMaximum: return Value(std::max(a, b));
    default: break;
  }
  if (b == 0) return Error(Code::kInvalid, "integer divide by zero");
  if (b == -1) return Value(how == Operation::kDivide ? static_cast<int64_t>(0 - ua) : 0);
  return Value(how == Operation::kDivide ? a / b : a % b);
}

Result<Value> real(Operation how, double a, double b) {
  switch (how) {
    case Operation::kAdd: return Value(a + b);
    case Operation::kSubtract: return Value(a - b);
    case Operation::kMultiply: return Value(a * b);
    case Operation::kDivide: return Value(a / b);
    case Operation::kMinimum: return Value(std::min(a, b));
    case Operation::kMaximum: return Value(std::max(a, b));
    case Operation::kModulo: break;
  }
  return Error(Code::kInvalid, "modulo takes whole numbers");
}

double to_real(const Value& value) {
  if (value.real() != nullptr) return *value.real();
  return value.integer() != nullptr ? static_cast<double>(*value.integer()) : static_cast<double>(*value.natural());
}
int64_t to_whole(const Value& value) {
  return value.integer() != nullptr ? *value.integer() : static_cast<int64_t>(*value.natural());
}

// The second argument comes first: `10 | subtract 3` is 7.
template <Operation kHow>
Result<Value> calculate(Value b, Value a) {
  a = a.as_number();
  b = b.as_number();
  if (!a.is_number()) return unfit(a, "a number");
  if (!b.is_number()) return unfit(b, "a number");
  const bool fraction = a.real() != nullptr || b.real() != nullptr;
  return fraction ? real(kHow, to_real(a), to_real(b)) : whole(kHow, to_whole(a), to_whole(b));
}

Result<Value> parse_bool(const std::string& text) {
  static constexpr std::string_view kTrue[] = {"1", "t", "T", "true", "TRUE", "True"},
                                    kFalse[] = {"", "0", "f", "F", "false", "FALSE", "False"};
  const bool yes = std::ranges::contains(kTrue, std::string_view(text));
  if (yes || std::ranges::contains(kFalse, std::string_view(text))) return Value(yes);
  return Error(Code::kInvalid, std::format("{} is neither true nor false", quote_text(text, Quote::kPlain)));
}

Result<int64_t> bound(const Value& value) {
  if (value.text() != nullptr) return value.text()->empty() ? Result<int64_t>(0) : parse_int(*value.text());
  return argument_as<int64_t>(value);
}

// Channels of Go, here a list.
Result<Value> loop(Arguments arguments) {
  if (arguments.empty() || arguments.size() > 2)
    return Error(Code::kInvalid,
                 std::format("wrong number of arguments, expected 1 or 2, but got {}", arguments.size()));
  STEPPE_TRY(const int64_t stop, bound(arguments.back()));
  int64_t start = 0;
  if (arguments.size() == 2) {
    STEPPE_TRY(start, bound(arguments[0]));
  }
  if (stop > start && static_cast<uint64_t>(stop) - static_cast<uint64_t>(start) > static_cast<uint64_t>(kMaxLoop))
    return Error(Code::kExhausted, std::format("a loop runs {} times at most", kMaxLoop));
  List out;
  for (int64_t i = start; i < stop; ++i) out.emplace_back(i);
  return Value(std::move(out));
}

}  // namespace

void add_number_functions(Functions& out) {
  out["add"] = typed(+calculate<Operation::kAdd>);
  out["subtract"] = typed(+calculate<Operation::kSubtract>);
  out["multiply"] = typed(+calculate<Operation::kMultiply>);
  out["divide"] = typed(+calculate<Operation::kDivide>);
  out["modulo"] = typed(+calculate<Operation::kModulo>);
  out["minimum"] = typed(+calculate<Operation::kMinimum>);
  out["maximum"] = typed(+calculate<Operation::kMaximum>);
  out["parseBool"] = typed(+parse_bool);
  out["parseInt"] = typed(+[](const std::string& text) {
    return text.empty() ? Result<int64_t>(0) : parse_int(text.starts_with('+') ? text.substr(1) : text);
  });
  out["parseUint"] =
      typed(+[](const std::string& text) { return text.empty() ? Result<uint64_t>(uint64_t{0}) : parse_uint(text); });
  out["parseFloat"] =
      typed(+[](const std::string& text) { return text.empty() ? Result<double>(0.0) : parse_double(text); });
  out["loop"] = loop;
}

}  // namespace steppe::gotemplate
