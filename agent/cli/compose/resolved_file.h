#pragma once

#include <string>

#include "agent/compose/project.h"

// Prints a project as one file with its variables resolved, which reads back as the same project. Pure.
namespace steppe::cli {

std::string project_as_yaml(const compose::Project& project);
std::string project_as_json(const compose::Project& project);

}  // namespace steppe::cli
