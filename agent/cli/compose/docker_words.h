#pragma once

#include <span>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Rewrites a command line of `docker compose` into the syntax of Flags, and leaves any other as it is. Pure.
//
//   compose -f FILE -p NAME up    compose up -file FILE -project-name NAME
//   compose exec -itu0 web sh     compose exec -i -t -u=0 -- web sh
//   compose stop -t 3             compose stop -timeout 3
void respell_docker_words(std::vector<std::string>& words, std::span<const Command> commands,
                          const std::vector<Spec>& common);

}  // namespace steppe::cli
