#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/changes/journal/journal.h"
#include "agent/schema/changes.pb.h"

namespace steppe::changes {

struct Question {
  int64_t since = 0, until = INT64_MAX;  // Unix nanoseconds
  std::string actor, object;             // as in a ChangeListRequest, in lower case
  std::string kind;
  size_t limit = 0;
  // Says whether the asker may see a record, and removes from it what the asker may not. It runs on the thread pool.
  std::function<bool(schema::Change&)> shows = [](schema::Change&) { return true; };
};

// The newest `limit` records in the lines that answer the question, newest first. Damaged lines are passed over. Pure.
std::vector<schema::Change> search_lines(std::string_view lines, const Question& question);

// The same in all segments, oldest first. It reads no segment that is older than what it has found.
io::Task<Result<std::vector<schema::Change>>> search_journal(io::Loop& loop, Journal& journal, Question question,
                                                             std::stop_token stop);

}  // namespace steppe::changes
