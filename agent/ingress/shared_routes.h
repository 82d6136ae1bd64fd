#pragma once

#include <span>
#include <string>
#include <vector>

#include "agent/ingress/route_table.h"

// Jobs of one namespace that ask for the same name and path share its requests. Pure.
namespace steppe::ingress {

// A sentence for each route that the job would begin to share. `rows` are those of its namespace.
std::vector<std::string> sharing_warnings(const schema::Job& job, std::span<const schema::IngressRoutes> rows);

// Fills in `shared_with`.
void note_shared_routes(std::span<schema::IngressRoutes> rows);

}  // namespace steppe::ingress
