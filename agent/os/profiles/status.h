#pragma once

#include "agent/os/profiles/survey.h"

namespace steppe::profiles {

// Says which machines have the profile, and why the others do not. Without `content`, it finds no overridden keys. Pure.
schema::ProfileStatus status_of(const Survey& survey, const schema::Profile& profile, const Content* content);

// Returns a machine's line without its state.
schema::ProfileMachine line_for(const Standing& standing, const Content* content);

}  // namespace steppe::profiles
