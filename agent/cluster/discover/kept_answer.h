#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/io/stream.h"

namespace steppe::discover {

// What a provider said last, and when to ask it again. A cloud limits the requests of a whole account, so the pause
// doubles while nothing changes.
class KeptAnswer {
 public:
  using Answer = Result<std::vector<io::Address>>;
  static constexpr Duration kShortest = std::chrono::seconds(5);
  static constexpr Duration kLongest = std::chrono::minutes(1);

  bool due(MonoTime now) const { return now >= until_; }
  const Answer& answer() const { return answer_; }

  // Addresses outlast a provider that fails, but not one that says there are none (kNotFound).
  void keep(Answer answer, MonoTime now) {
    const bool news = answer.ok() && (!answer_.ok() || *answer != *answer_);
    pause_ = news ? kShortest : std::clamp(2 * pause_, kShortest, kLongest);
    if (!answer.ok() && answer.error().code() == Code::kExhausted) pause_ = kLongest;
    until_ = now + pause_;
    if (answer.ok() || !answer_.ok() || answer.error().code() == Code::kNotFound) answer_ = std::move(answer);
  }

 private:
  Answer answer_{Code::kUnavailable, "the provider has not answered yet"};
  Duration pause_{};
  MonoTime until_;
};

}  // namespace steppe::discover
