# The machine's verbs over the API: reads by init/sys, acts by init/control and a child that changes slots and disks.
steppe_room(agent/machine ROOMS init/base init/control init/hcl init/io init/json init/machine init/machine/storage init/sys/device init/sys/kernel init/upgrade init/upgrade/delta init/upgrade/esp agent/os/images agent/config agent/tls agent/schema agent/endpoint)
