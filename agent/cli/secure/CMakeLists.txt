# The commands cluster and context.
steppe_room(agent/cli/secure
  ROOMS agent/cli/health agent/cli/operator agent/lib/name_list
        agent/lib/content_names agent/lib/shell
        agent/cli/core agent/cluster/server_files agent/config agent/cluster/enrollment agent/http agent/schema agent/tls init/base init/io init/machine
        agent/cluster/discover init/sys/device init/sys/kernel)

# `cluster init` and `cluster join` install the package's systemd unit.
set(unit_file ${CMAKE_SOURCE_DIR}/tools/package/steppe.service)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${unit_file})
file(READ ${unit_file} unit)
file(CONFIGURE OUTPUT steppe_service.inc CONTENT "R\"unit(@unit@)unit\"\n" @ONLY)
