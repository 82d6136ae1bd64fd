#include "init/sys/kernel/kmsg.h"

#include "init/base/text.h"

namespace steppe::kernel {

std::optional<KernelLine> parse_kmsg(std::string_view record) {
  const size_t end = record.find(';');
  if (end == std::string_view::npos) return std::nullopt;
  const std::vector<std::string_view> head = split(record.substr(0, end), ',');
  if (head.size() < 3) return std::nullopt;

  const Result<uint64_t> priority = parse_uint(head[0]), sequence = parse_uint(head[1]), since = parse_uint(head[2]);
  if (!priority.ok() || !sequence.ok() || !since.ok() || *since > INT64_MAX) return std::nullopt;

  const std::string_view text = record.substr(end + 1);
  return KernelLine{static_cast<int64_t>(*since), static_cast<int>(*priority % 8), text.substr(0, text.find('\n')),
                    *sequence};
}

}  // namespace steppe::kernel
