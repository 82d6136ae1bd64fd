# Prints the manual's reference tables from the agent's own tables. `update`, beside this file, writes them.
steppe_room(tools/reference
  ROOMS agent/cli/declared_blocks agent/state/settings agent/model/settings init/base agent/config agent/endpoint)
steppe_program(steppe-reference SOURCES reference_main.cc ROOMS tools/reference)
