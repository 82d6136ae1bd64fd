#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "agent/ingress/route_table.h"

// Jobs of one namespace that ask for the same name and path share its requests. Pure.
namespace steppe::ingress {

// A service with this tag may take a share of another job's visitors.
inline constexpr std::string_view kShareTag = "steppe.share";

// An address is a host and a path, in lower case.
using AddressUsers = std::map<std::string, std::set<std::string>>;  // jobs, by address

// The addresses that get visitors while the job runs. A job's text lacks those whose tags have variables.
std::set<std::string> addresses_in(const schema::IngressRoutes& row);
std::set<std::string> addresses_in(const schema::Job& job);
// The same without the services that have kShareTag.
std::set<std::string> unshared_addresses_in(const schema::Job& job);

// Whether a route in the job's text has a login.
bool has_login(const schema::Job& job);

// False if a job with these bytes has no route.
bool may_have_route_tags(std::string_view encoded_job);

// Fills in `shared_with`.
void note_shared_routes(std::span<schema::IngressRoutes> rows);

}  // namespace steppe::ingress
