#pragma once

#include <compare>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/monitoring/conditions/advice.h"
#include "agent/monitoring/conditions/kinds.h"
#include "agent/schema/conditions.pb.h"

namespace steppe::conditions {

using ConditionMap = std::map<std::string, schema::Condition>;  // by id

// What is examined as a whole. The runs of a periodic or parameterized job belong to that job.
struct Subject {
  enum class Type : uint8_t { kCluster, kNode, kJob } type = Type::kCluster;
  std::string space, id;

  static Subject job(std::string_view space, std::string_view id) {
    return {Type::kJob, std::string(space), std::string(id)};
  }
  static Subject node(std::string id) { return {Type::kNode, "", std::move(id)}; }
  static Subject of(const schema::Condition& condition);
  friend auto operator<=>(const Subject&, const Subject&) = default;
};

struct Diagnosis {
  std::string cause;  // a clause in lower case, without a full stop
  Advice next_step;
  std::string alloc_id, task, check_output;
  std::optional<WallTime> excused_until = {};  // is set if the cause is that an edge node is away
};

struct Finding {
  schema::Condition condition;
  Duration hold{};
};

// What one examination of a subject has found.
struct Findings {
  Subject subject;
  std::string title;  // of the subject, for people
  std::map<std::string, Finding> found;  // by id
  std::optional<Duration> valid_for;  // absent: until the state changes
  bool depends_on_others = false;  // on nodes or volumes whose changes are not the subject's

  // `part` tells conditions of one kind and subject apart. A repeat only raises the count of the first.
  Finding& add(const Kind& kind, std::string_view part, const Diagnosis& diagnosis);
  std::string id_of(const Kind& kind, std::string_view part) const;
  // Whether `now` is before `end`. If so, the findings are valid until then at most.
  bool before(WallTime now, WallTime end);
};

// One line of valid UTF-8 without control characters, cut after about `limit` bytes.
std::string one_line(std::string_view text, size_t limit);
// "1 node", "2 nodes".
std::string counted(int64_t count, std::string_view noun);
// "job shop", "volume ledger in red".
std::string title_in(std::string_view space, std::string_view title);
// The job that the condition is about, or those that use its volume.
std::vector<std::string> jobs_concerned(const schema::Condition& condition);

}  // namespace steppe::conditions
