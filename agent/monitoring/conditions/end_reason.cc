#include "agent/monitoring/conditions/end_reason.h"

#include "agent/volumes/rows.h"

namespace steppe::conditions {

EndReason end_reason(const state::Snapshot& snapshot, const Tracker& tracker, const schema::Condition& ended) {
  const Subject subject = Subject::of(ended);
  if (subject.type == Subject::Type::kCluster) return kEndRecovered;

  if (subject.type == Subject::Type::kJob) {
    const auto job = snapshot.job(subject.space, subject.id);
    if (!job) return kEndRemoved;
    if (job->stop()) return kEndStopped;
    // No other problem hides these, so they end only with their cause.
    for (const Kind& kind : {kAccessDenied, kCallDenied, kSecretOutdated}) {
      if (ended.kind() == kind.name) return kEndRecovered;
    }
  }

  for (const schema::Condition* other : tracker.all_of(subject)) {
    const bool followed = other->since() > ended.since() || other->kind() == kNodeDown.name;
    if (followed && other->severity() != kInfo) return kEndSuperseded;
  }
  return subject.type == Subject::Type::kNode && !volumes::find_node(snapshot, subject.id) ? kEndRemoved
                                                                                           : kEndRecovered;
}

}  // namespace steppe::conditions
