#pragma once

#include <string>
#include <string_view>

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::node {

// How often in a row the machine has ended because its agent never got ready; 0: it ended last for another reason, or has no state to know by.
struct GivenUp {
  int times = 0;
  std::string said;  // the agent's last error then; "": its log has none
};
// Below `root`, "/" but in tests: /run/steppe/last-end, /state/log. `told` is what the machine is told now: when the agent had something else then,
// it is 0 times. Blocks.
GivenUp read_given_up(const std::string& root, std::string_view told);
// Before the agent may start: what it is told, for the next start to know. From then on read_given_up() gives 0 in this one, whose agent has had its try.
Result<> keep_told(const std::string& root, std::string_view told);
// Whether that was so in this start already: an agent may run.
bool is_told(const std::string& root);

// How long people have then to tell the machine something else before the agent is tried again with what it had: 15 minutes, twice as long after each
// time, a day at most. What was in its way may be gone by then.
Duration pause_after(int times);

// Of what services wrote during a boot, the last line by which the agent said why it does not start, or else the last error. `log` is that of the
// state partition (supervise/kept_log.h), oldest first. Pure.
std::string last_error(std::string_view log, std::string_view boot);

// The same from the log below `root`. Blocks.
std::string last_error_of_boot(const std::string& root, std::string_view boot);

}  // namespace steppe::node
