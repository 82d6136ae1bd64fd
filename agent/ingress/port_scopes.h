#pragma once

#include <functional>
#include <map>
#include <string>

#include "agent/model/groups/private_ports.h"

namespace steppe::schema {
class Job;
class Service;
}  // namespace steppe::schema

// Decides whom the ports of a group admit (decision 0506). Servers and nodes read that from the job alone. Pure.
//
// A port admits only the ingress if it leads to a route with a login, or exists only for the ingress: it is dynamic and
// only `steppe.https` names it, or Compose has made it for a label. The group's steppe_private_ports overrides both.
namespace steppe::ingress {

using ServiceFilter = std::function<bool(const schema::Service&)>;

// By label. Other ports are open. With `is_served`, only the routes of the services that pass it count.
std::map<std::string, model::PortScope> port_scopes_of(const schema::Job& job, const schema::TaskGroup& group,
                                                       const ServiceFilter& is_served = {});

}  // namespace steppe::ingress
