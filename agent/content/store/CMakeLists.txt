# A server's part in content: its files, their copies on the other servers, and the methods that users and nodes call.
steppe_room(agent/content/store
  ROOMS agent/state/edge agent/model agent/fetch/registry agent/model/advice agent/state/settings
        agent/content/forms agent/content/tracker agent/endpoint agent/lib/chunks agent/lib/content_names agent/os/images agent/schema agent/server/content
        agent/server/core agent/server/nodes agent/server/tenancy agent/state init/base init/io init/sys/bulk init/sys/kernel init/upgrade)
