#pragma once

#include <map>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/compose/changes/services.h"
#include "agent/compose/translate.h"

// The images of services with `build`. A task names one as steppe.internal/NAME@DIGEST.
namespace steppe::cli {

using BuiltDigests = std::map<std::string, std::string>;  // by Build::name

// Runs this computer's Docker or podman, and returns the digest.
io::Task<Result<std::string>> build_and_push(Context& context, const compose::Build& build);

// Both pass over one-off containers.
BuiltDigests built_digests(const schema::Job& job);
void use_built_digests(const BuiltDigests& digests, schema::Job& job);

bool runs_build(const schema::Job& job, const compose::Names& groups, const compose::Build& build);

}  // namespace steppe::cli
