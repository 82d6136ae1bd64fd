#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/logs/source.h"
#include "agent/schema/logs.pb.h"

namespace steppe::logs {

inline constexpr uint64_t kAllLines = UINT64_MAX;  // as a page's tail

// (blocks) Answers a request that has a `page`: the oldest lines after its positions, with a little over 400 bytes of
// room for each of its `most_lines`. A page has at least one line, unless it is the last. Lines over 16 KiB are split.
// `truncated` says that rotation has removed unread ones. After the last page, search() can follow from the reply's positions.
schema::NodeOutputReply read_page(const std::string& alloc_dir, const std::vector<Source>& sources,
                                  const schema::NodeOutputRequest& request, const std::function<bool()>& out_of_time);

}  // namespace steppe::logs
