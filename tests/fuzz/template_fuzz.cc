#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/render.h"

namespace {

using namespace steppe;
using gotemplate::List;
using gotemplate::Map;
using gotemplate::Value;

Value sample() {
  Map out;
  out.entries = {{"n", Value(5)},
                 {"s", Value("text")},
                 {"l", Value(List{Value(1), Value("two"), Value(2.5), Value()})},
                 {"nil", Value()}};
  Map outer;
  outer.entries = {{"m", Value(out)}, {"n", Value(-3)}, {"s", Value("a,b:c/d")}};
  return outer;
}

}  // namespace

// Any bytes as a template with all functions; where they parse, the calls that it names are found as well. And any bytes as a
// format of printf.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  static const Value value = sample();
  const gotemplate::Functions functions = gotemplate::consul_template_functions(WallTime{1'700'000'000'123'456'789});
  const auto out = gotemplate::render(text, value, functions, {.max_steps = 20'000});
  if (out.ok() && !gotemplate::find_calls(text).ok()) std::abort();
  const Value arguments[] = {value, Value(7), Value("x"), Value(1.5), Value()};
  (void)gotemplate::sprintf(text, arguments);
  return 0;
}
