#include <cstdio>
#include <string>
#include <vector>

#include "init/machine/extensions/extensions_command.h"
#include "init/machine/node/agent_command.h"
#include "init/machine/node/boot_flow.h"
#include "init/machine/node/extension_choice.h"
#include "init/machine/node/hardening_command.h"
#include "init/machine/node/install_command.h"
#include "init/machine/node/machine_command.h"
#include "init/machine/node/run_command.h"
#include "init/machine/node/setup_command.h"
#include "init/machine/node/storage_command.h"
#include "init/machine/node/time_command.h"
#include "init/machine/node/user_data_command.h"
#include "init/upgrade/esp/slots_command.h"

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  const std::string command = words.empty() ? "" : words.front();
  if (!words.empty()) words.erase(words.begin());
  if (command == "machine") return steppe::node::machine_command(words);
  if (command == "storage") return steppe::node::storage_command(words);
  if (command == "time") return steppe::node::time_command(words);
  if (command == "ask-time") return steppe::node::ask_time_command(words);
  if (command == "user-data") return steppe::node::user_data_command(words);
  if (command == "network-config") return steppe::node::network_config_command(words);
  if (command == "run") return steppe::node::run_program_command(words);
  if (command == "agent") return steppe::node::agent_command(words);
  if (command == "extensions") return steppe::extensions::extensions_command(words, steppe::node::chosen_extensions("/"));
  if (command == "setup") return steppe::node::setup_command();
  if (command == "install") return steppe::node::install_command(words);
  if (command == "repair") return steppe::node::repair_command();
  if (command == "reset") return steppe::node::reset_command(words);
  if (command == "slots") return steppe::esp::slots_command(words, {.chosen_extensions = [] { return steppe::node::chosen_extensions("/"); }});
  if (command == "cold-start") return steppe::node::cold_start_command();
  if (command == "hardening") return steppe::node::hardening_command(words);
  std::fprintf(stderr, "steppe-node: \"%s\" is no command of it; there are: storage, extensions, machine, time, agent (PID 1 runs them), ask-time, user-data, network-config, run, slots, hardening, cold-start, install, repair, reset.\n", command.c_str());
  return 2;
}
