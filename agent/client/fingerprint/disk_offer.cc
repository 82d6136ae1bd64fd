#include "agent/client/fingerprint/disk_offer.h"

#include <algorithm>

namespace steppe::client {
namespace {

constexpr int64_t kSmallestOfferStepMb = 64;
constexpr Duration kOfferRisePause = std::chrono::seconds(30), kOfferFallDelay = std::chrono::minutes(10);

}  // namespace

bool DiskOffer::follow(Look look, MonoTime now) {
  const int64_t wanted = std::max(look.usable_mb, look.promised_mb);
  const int64_t step = std::max(kSmallestOfferStepMb, (offered_mb_ - look.promised_mb) / 10);

  if (wanted > offered_mb_ - step) too_high_since_.reset();
  else if (!too_high_since_) too_high_since_ = now;

  const bool is_too_low = wanted >= offered_mb_ + step || offered_mb_ < look.promised_mb;
  const bool rises = is_too_low && (!changed_at_ || now - *changed_at_ >= kOfferRisePause);
  const bool falls = too_high_since_ && now - *too_high_since_ >= kOfferFallDelay;
  if (!rises && !falls) return false;

  offered_mb_ = wanted;
  changed_at_ = now;
  too_high_since_.reset();
  return true;
}

}  // namespace steppe::client
