// Any bytes are a file of marks, or a pattern and its text. A pattern selects the same lines together as one by one.
#include <algorithm>

#include "agent/logs/marks.h"
#include "agent/logs/pattern.h"
#include "agent/logs/source.h"
#include "init/base/assert.h"
#include "init/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string input(data, data + size);

  const auto marks = logs::decode_file_marks("log-times 2\n" + input);
  STEPPE_ASSERT(std::ranges::is_sorted(marks, {}, &logs::FileMark::end));
  STEPPE_ASSERT(std::ranges::is_sorted(marks, {}, &logs::FileMark::at));

  const std::string plain = logs::plain_text(input);
  STEPPE_ASSERT(is_utf8(plain) && !plain.contains('\n') && !plain.contains('\x1b'));

  auto pattern = logs::Pattern::compile(input.substr(0, std::min<size_t>(input.find('\n'), 40)));
  if (!pattern.ok()) return 0;

  size_t one_by_one = 0;
  for (const std::string_view line : split(input, '\n'))
    one_by_one += pattern->matching_lines(std::string(line) + "\n").size();
  STEPPE_ASSERT(pattern->matching_lines(input + "\n").size() == one_by_one);
  return 0;
}
