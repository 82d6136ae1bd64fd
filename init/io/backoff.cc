#include "init/io/backoff.h"

#include <algorithm>
#include <limits>

namespace steppe::io {

Duration Backoff::next() {
  Duration step = steps_.first;
  for (int i = 0; i < failures_ && step < steps_.max && step > Duration::zero(); ++i) step *= 2;
  step = std::min(step, steps_.max);

  if (failures_ < std::numeric_limits<int>::max()) ++failures_;
  return step - Duration(static_cast<int64_t>(rng_.below(static_cast<uint64_t>(step.count()) / 2 + 1)));
}

}  // namespace steppe::io
