#include "agent/monitoring/node_loss/effects.h"

#include <format>

namespace steppe::node_loss {

schema::NodeLossEffect& Death::add(const Kind& kind, conditions::Findings about,
                                   const conditions::Diagnosis& what) const {
  schema::NodeLossEffect& effect = *out.add_effects();
  schema::Condition& condition = *effect.mutable_condition();
  condition = about.add(kind, what.cause, what).condition;

  if (what.next_step.text().empty()) {
    condition.clear_advice();
    condition.clear_next_step();
  }
  for (schema::AdvicePart& part : *condition.mutable_advice()) {
    if (part.has_command()) part.mutable_command()->clear_call();
  }
  return effect;
}

conditions::Findings about_job(std::string_view space, std::string_view job) {
  return {conditions::Subject::job(space, job), conditions::title_in(space, std::format("job {}", job))};
}

}  // namespace steppe::node_loss
