#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/schema/services.pb.h"
#include "agent/server/names/label_ports.h"
#include "agent/server/names/member_addresses.h"
#include "agent/state/store.h"

namespace steppe::schema {
class Job;
}

namespace steppe::server {

// The names of the job's services, in lower case. Those that only a node can interpolate are left out.
std::set<std::string> declared_names(const schema::Job& job);

// Derives what nodes must know of stopped and unhealthy jobs in order to put a namespace's own names first. A name that
// only one namespace declares needs no rule, so there are seldom any. It is built at its first use, and then follows
// each entry. The rules of private ports travel with these. Pure.
class DeclaredNames {
 public:
  const schema::NameRules& at(const state::Snapshot& snapshot);
  // Returns whether the rules have changed.
  bool applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  struct JobNames {
    uint64_t job_modify_index = 0;
    std::set<std::string> names;
    bool has_private_ports = false;
  };
  using Sources = std::array<uint64_t, 7>;

  static Sources sources_of(const state::Snapshot& snapshot);
  bool read_job(const state::Snapshot& snapshot, const std::string& space, const std::string& id);
  void write_port_rules(const state::Snapshot& snapshot);
  void write_rules(const state::Snapshot& snapshot);

  std::optional<Sources> sources_;
  std::map<std::pair<std::string, std::string>, JobNames> jobs_;  // by namespace and id
  std::map<std::string, std::map<std::string, size_t>> declarations_;  // by name and namespace
  std::set<std::string> shared_;  // the names that several namespaces declare
  std::optional<MemberAddresses> members_;  // absent while no port needs them
  LabelPorts label_ports_;
  schema::NameRules rules_;
};

}  // namespace steppe::server
