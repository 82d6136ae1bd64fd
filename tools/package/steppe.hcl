# Read by steppe.service. Keys are Nomad's.
# As it is, this is a cluster of one that only this host reaches. `steppe cluster init` and `join` add a file that overrides it.
data_dir  = "/var/lib/steppe"
bind_addr = "127.0.0.1"

server {
  enabled          = true
  bootstrap_expect = 1
}

client {
  enabled = true
}
