#pragma once

#include <string>

#include "agent/schema/ingress.pb.h"

// Describes the routes of a reply for people. Pure.
namespace steppe::ingress {

// Empty if its rule is not understood.
std::string url_of(const schema::IngressStatusReply& status, const schema::IngressRoute& route);
// Empty if the route works, or is stopped.
std::string problem_of(const schema::IngressRoute& route);

std::string state_text(const schema::IngressRoute& route);

}  // namespace steppe::ingress
