#pragma once

namespace steppe::model {

// The node attribute that lists which of its reserved ports are its agent's, such as "4646,4647". The reservation
// itself is in ReservedHostPorts, which servers of every release honour.
inline constexpr const char* kAgentPortsAttribute = "unique.steppe.agent_ports";

}  // namespace steppe::model
