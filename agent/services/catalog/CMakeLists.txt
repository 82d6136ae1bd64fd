# Service endpoints by name, as servers derive them and as nodes copy them. dns/ and consul/ are two views of it.
steppe_room(agent/services/catalog ROOMS agent/model agent/services/catalog/dns
        agent/endpoint agent/schema init/base init/io init/sys/kernel)
