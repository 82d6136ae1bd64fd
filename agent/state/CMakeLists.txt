steppe_room(agent/state HOT ROOMS init/base agent/schema agent/model agent/state/encoding agent/state/memory SYSTEM z)

# Applying an entry reads the tables' declarations, and they read snapshots, so both are one library.
target_sources(agent_state PRIVATE tables/item_index.cc tables/item_table.cc tables/row_ends.cc tables/row_keys.cc tables/tables.cc)
