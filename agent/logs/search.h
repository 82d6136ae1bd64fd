#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/logs/source.h"
#include "agent/schema/logs.pb.h"
#include "init/base/clock.h"

namespace steppe::logs {

inline constexpr int64_t kDefaultLines = 200, kMostLines = 5000;
inline constexpr size_t kLongestLine = 16 << 10;  // a search cuts longer ones

// Whether the request asks for this task.
bool selects(const schema::NodeOutputRequest& request, const Source& source);
// Whether a request's `tasks` has this one, or is empty.
bool names_task(std::string_view tasks, std::string_view task);

schema::OutputLine output_line(const Source& source, size_t stream, WallTime time, std::string text);

// (blocks) The newest lines that match, oldest first: at most the request's limit, and 2 MiB. Files are read from their
// ends, and no further back than a line could still be among those. `out_of_time` is asked after each 128 KiB.
Result<schema::NodeOutputReply> search(const std::string& alloc_dir, const std::vector<Source>& sources,
                                       const schema::NodeOutputRequest& request,
                                       const std::function<bool()>& out_of_time);

}  // namespace steppe::logs
