# All that a machine's configuration may say, each with what holds without it. Nothing here is required but `version`: take what you need.
# `steppe machine validate FILE` checks yours; which source may set which block is in docs/reference/machines.md.

version = 1 # of this format

# Who the machine is, for people and for jobs' constraints.
identity {
  hostname   = "rig-7"      # without: the name from DHCP, or "steppe-" and the smallest address of its network cards
  region     = "global"     # this and the next two: the agent's, which are these
  datacenter = "dc1"
  node_pool  = "default"
  node_class = "render"     # none
  meta = {                  # none; ${meta.rack} in a job
    rack = "r1"
  }
}

# Without this block every network card is asked for an address by DHCP.
network {
  dns            = ["10.0.0.1", "fd00::1"] # asked before those of DHCP; 8 at most
  search         = ["example.org"]         # 8 at most
  dhcp_on_others = true                    # true: DHCP on the cards that no block names
  names = { lan = "02:00:5e:10:00:03" }    # none; names for cards, by their addresses
  hosts = { "nas.lan" = "10.0.0.9" }       # none; lines of /etc/hosts

  uplinks = ["eth0", "wlan0", "wwan0"] # none; links by name: traffic takes the first that reaches the servers (docs/reference/uplinks.md)
  metered = ["wwan0"]                  # none; of those, the ones over which no image is fetched

  # A network card. The label is for people; `name`, `mac`, or both say which one is meant.
  link "uplink" {
    name      = "eth*"                            # as the kernel calls it, * and ? stand for others; names may change, addresses do not
    mac       = "02:00:5e:10:00:01"
    dhcp      = false                             # true: addresses by DHCP and router advertisements, beside those below
    addresses = ["10.0.0.7/24", "fd00::7/64"]     # none; of several cards that fit, the first with a cable in it has them
    gateway   = "10.0.0.1"                        # none; IPv4
    gateway6  = "fd00::1"                         # none; IPv6
    mtu       = 9000                              # what DHCP announces, or as it is
    route "192.168.0.0/16" {
      gateway = "10.0.0.2" # without: what is there is on this link
      metric  = 50         # 0; the lower one is taken
    }
  }

  # A network of its own on a link, by tag (802.1Q). The label becomes its name. `dhcp` and all below it as in `link`.
  vlan "backup" {
    parent = "eth0" # required: a link's name
    id     = 10     # required: 1 to 4094
  }

  # Several cards as one. The label becomes its name. `dhcp` and all below it as in `link`.
  bond "bond0" {
    members = ["eth2", "02:00:5e:10:00:02"] # required: names, patterns or hardware addresses
    mode    = "lacp"                        # "active-backup"; round-robin, xor, broadcast, lacp, tlb, alb

    hash_policy = "layer3+4" # "layer2"; layer2+3
    lacp_rate   = "fast"     # "slow"; with lacp
    updelay     = "200ms"    # "0s"; how long a card must have had its link before it is used
    # primary   = "eth2"     # none; with active-backup, tlb or alb: the member that is preferred
  }

  # A switch inside the machine. The label becomes its name. `dhcp` and all below it as in `link`.
  bridge "br0" {
    members = ["lan"] # none; cards as in `bond`, or bonds and VLANs by name
  }

  # A wireless network; the label is its name. It needs the extension `wifi` (docs/reference/wifi.md).
  wifi_country = "DE" # none; whose radio rules apply
  wifi "Workshop" {
    passphrase = "correct horse" # required, unless the network is open
    security   = "wpa3"          # "auto": WPA2 or WPA3; wpa2, open
    hidden     = true            # false
  }
}

# Which of the image's extensions this machine uses, from its next start on. Without the block: all but the drivers of
# graphics cards that it lacks. A `wifi` block adds its own.
extensions {
  use = ["amdgpu", "shares"]
}

# Allows the commands token, recover and reset on the machine's console. Without the block they are off.
console {
  rescue = true
}

# The cluster to join: the same block on each machine, the first ones included. servers = ["provider=mdns"] names nobody: machines of
# one network find each other. Three of those named here found it, or the one where there are
# fewer; the cluster keeps three servers, and every other machine works for them. Names of SRV records and the providers of clouds stand here too
# (docs/reference/clusters.md).
join {
  servers = ["10.0.0.3", "server.example.org:4648", "[fd00::3]:4648"]
  key     = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=" # without: whoever reaches a machine may join as a server. openssl rand -base64 32

  server_target = 3     # servers that the cluster keeps: 1, 3, 5, 7 or 9. The same on each machine
  rack          = "r1"  # where this one stands; servers are spread over racks. Without: anywhere
  discard       = false # false: a machine that ran alone and has jobs does not join. true gives them up; signed or applied documents only

  # In place of all but `servers`: the machine works for the cluster and never is a server. `steppe node intro create` prints one.
  # token = "…"
}

time {
  servers = ["ntp.example.org"] # without: those of DHCP, else 2.pool.ntp.org
}

kernel {
  sysctl = { "vm.overcommit_memory" = 1 } # none
  # Loaded at the start. It must be in the image or an extension.
  module "nf_conntrack" {
    parameters = { hashsize = 65536 } # none
  }
}

# The kernel's command line. A change needs a reboot, and is on trial for that one start.
boot {
  arguments  = { pcie_aspm = "off", "usb_storage.quirks" = "152d:0578:u" } # none. true: the name alone
  blacklist  = ["nouveau"]                                                 # modules that must not load
  overlays   = { i2c = true }                                              # none. For a Raspberry Pi's device tree
  signatures = []                                                          # for Secure Boot, from steppe-image sign-arguments
}

# Counts at once. What the machine has no device for is noted, and a value that the kernel refuses fails the trial.
hardware {
  cpu_governor          = "performance"                              # the kernel's own
  cpu_energy_preference = "performance"                              # the kernel's own
  transparent_hugepages = "madvise"                                  # or "always" or "never"
  sysfs                 = { "block/sd*/queue/scheduler" = "none" }   # files below /sys
  # The network cards that match all of name, driver and mac. Without those: all cards.
  card "onboard" {
    name        = "eth*"
    driver      = "e1000e"
    mac         = "02:00:5e:*"
    offloads    = { tso = false, gso = false } # also rx, tx, sg, gro, lro, rxvlan, txvlan and rxhash
    eee         = false                        # Energy-Efficient Ethernet
    wake_on_lan = true                         # true
  }
  # Swap in compressed memory. It needs the extension zram.
  zram {
    size      = "50%"  # of the memory, or a size such as "2GiB"
    algorithm = "zstd" # the kernel's own
  }
}

# A file for the agent, such as a certificate or a registry's credentials. The label is its path, below /etc/steppe.
file "/etc/steppe/registry.json" {
  content = "{}" # required
  secret  = true # true: for root alone, and `machine config get` does not show it
}

# Where state and data lie. A disk is found by all that is said of it.
disks {
  # Without: the disk that the machine was started from.
  system {
    path     = "/dev/disk/by-id/nvme-example_0123" # below /dev/disk/by-id or by-path, which stay the same
    serial   = "0123"
    min_size = "64GiB"                             # MiB, GiB, TiB, MB, GB or TB
    wipe     = false                               # false: a disk that holds something else stays as it is. true takes a path or serial
  }
  # Without: the system's disk. The same keys.
  data {
    min_size   = "1TB"
    filesystem = "xfs" # of a new data partition, or "ext4". Without: XFS on a disk of 16 GB or more. Alone, it names no disk
  }
}

# Whose images the machine takes, beside those of the keys of the image that runs.
keys {
  # Certificates, as steppe-image keygen makes them (NAME.crt).
  trusted = [<<PEM
-----BEGIN CERTIFICATE-----
…
-----END CERTIFICATE-----
PEM
  ]
  refused = ["0000000000000000000000000000000000000000000000000000000000000000"] # images by the SHA-256 of their files, whoever signed them
}

# Whom artifacts and tasks trust beside the image's authorities.
ca {
  certificates = [<<PEM
-----BEGIN CERTIFICATE-----
…
-----END CERTIFICATE-----
PEM
  ]
}

# The agent's HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
proxy {
  http   = "http://proxy.example.org:3128"
  https  = "http://proxy.example.org:3128"
  except = ["10.0.0.0/8", "example.org"] # what is reached without it
}

security {
  version = 1 # 0: images with a lower security version are not taken
}

# The agent's own configuration, in the words of Nomad's: https://developer.hashicorp.com/nomad/docs/configuration
# Without this block only tasks on the machine reach its API: no `steppe` from elsewhere does.
agent {
  bind_addr = "0.0.0.0" # or one address of the machine, "{{ GetInterfaceIP \"eth0\" }}"; who reaches it may do everything, unless acl { enabled = true } stands here
}
