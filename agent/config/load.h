#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/config/agent_config.h"
#include "init/base/result.h"
#include "init/sys/device/interfaces.h"

namespace steppe::config {

struct File {
  std::string name;
  std::string text;
};

// Reads files in HCL or JSON (told apart by their first character) over `config`, one after the other: what a later
// file says replaces what an earlier one said; maps and named blocks are merged by key, and the lists start_join,
// retry_join and servers grow. Every key of Nomad's agent configuration is known; any other is an error. The error's
// text holds all findings with file, line, column and excerpt; `config` then holds something in between and is not to
// be used.
//
// `warnings` names, once each, the keys that were given but that nothing here acts on: "client.gc_volumes_on_node_gc".
Result<> load(const std::vector<File>& files, AgentConfig* config, std::vector<std::string>* warnings);

// The `agent` block of a machine's document as the machine will take it: read after what its image says, then check()ed, and with no
// directory where nothing can be written there.
Result<> check_text(const std::string& name, const std::string& text);

// kInvalid when such a block turns TLS on with a file for which `is_there` does not hold.
Result<> check_tls_files(const std::string& text, const std::function<bool(const std::string& path)>& is_there);

// kInvalid or kNotFound when an agent with such a block finds nothing on `machine` to listen on.
Result<> check_listens(const std::string& text, const std::vector<device::Interface>& machine);

// What must hold between the settings, whatever file they came from: a data_dir unless `dev`, ports in order, a known
// log level, and so on: all that would end the agent at its start and can be judged away from its machine. The error's text has one
// line for each fault.
Result<> check(const AgentConfig& config, bool dev);

// Whether the agent can come to the others that it needs: addresses that are none, a client that knows no server. Fills the
// address templates of the lists (see places.h for `machine`), and drops with a warning each entry of a provider that is not
// built, unless its list has nothing else.
Result<> prepare_joins(AgentConfig& config, const std::vector<device::Interface>* machine, std::vector<std::string>& warnings);

// Of a directory's entries those that are configuration files (*.hcl, *.json; no leading dot or trailing '~'), in the
// order in which they are read.
std::vector<std::string> config_files_of(std::vector<std::string> names);

// What a reload would change. Settings are named as in the file: "log_level", "client.meta.rack".
struct Changes {
  std::vector<std::string> applied;       // take effect without a restart
  std::vector<std::string> need_restart;  // stay as they are until then
  bool empty() const { return applied.empty() && need_restart.empty(); }
};
Changes compare(const AgentConfig& before, const AgentConfig& after);

// Every setting with its value as text, for showing; secrets that are set as "<redacted>".
TextMap flatten(const AgentConfig& config);

// Whether the configuration says that there is a real Consul.
bool names_consul(const AgentConfig& config);

}  // namespace steppe::config
