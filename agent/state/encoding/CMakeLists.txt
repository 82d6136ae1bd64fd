# The byte forms inside rows and snapshots: records, protobuf fields, packed node scores, compression.
steppe_room(agent/state/encoding HOT ROOMS agent/schema init/base SYSTEM zstd)
