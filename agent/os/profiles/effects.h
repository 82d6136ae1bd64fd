#pragma once

#include "agent/os/profiles/survey.h"

// Describes what a change of a profile does. Pure.
namespace steppe::profiles {

// Secrets are compared, and not shown.
void add_differences(const Content& before, const Content& after, schema::ProfilePlanReply& reply);

// Adds the machines of the reply's profile, from a survey that has the change. kInvalid if the profiles of a machine make
// no valid document together.
Result<> add_effects(const Survey& survey, Library& library, const Content& after, schema::ProfilePlanReply& reply);

}  // namespace steppe::profiles
