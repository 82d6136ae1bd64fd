version = 1

identity {
  hostname   = "rig-7"
  region     = "global"
  datacenter = "dc1"
  node_pool  = "default"
  node_class = "render"
  meta = {
    rack = "r1"
  }
}

network {
  dns            = ["10.0.0.1", "fd00::1"]
  search         = ["example.org"]
  dhcp_on_others = true
  names = { lan = "02:00:5e:10:00:03" }
  hosts = { "nas.lan" = "10.0.0.9" }

  link "uplink" {
    name      = "eth*"
    mac       = "02:00:5e:10:00:01"
    dhcp      = false
    addresses = ["10.0.0.7/24", "fd00::7/64"]
    gateway   = "10.0.0.1"
    gateway6  = "fd00::1"
    mtu       = 9000
    route "192.168.0.0/16" {
      gateway = "10.0.0.2"
      metric  = 50
    }
  }

  vlan "backup" {
    parent = "eth0"
    id     = 10
  }

  bond "bond0" {
    members = ["eth2", "02:00:5e:10:00:02"]
    mode    = "lacp"

    hash_policy = "layer3+4"
    lacp_rate   = "fast"
    updelay     = "200ms"
  }

  bridge "br0" {
    members = ["lan"]
  }

  wifi_country = "DE"
  wifi "Workshop" {
    passphrase = "correct horse"
    security   = "wpa3"
    hidden     = true
  }
}

extensions {
  use = ["amdgpu", "shares"]
}

console {
  rescue = true
}

join {
  servers = ["10.0.0.3", "server.example.org:4648", "[fd00::3]:4648"]
  key     = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="

  server_target = 3
  rack          = "r1"
  discard       = false

}

time {
  servers = ["ntp.example.org"]
}

kernel {
  sysctl = { "vm.overcommit_memory" = 1 }
  module "nf_conntrack" {
    parameters = { hashsize = 65536 }
  }
}

boot {
  arguments  = { pcie_aspm = "off", "usb_storage.quirks" = "152d:0578:u" }
  blacklist  = ["nouveau"]
  signatures = []
}

hardware {
  cpu_governor          = "performance"
  cpu_energy_preference = "performance"
  transparent_hugepages = "madvise"
  sysfs                 = { "block/sd*/queue/scheduler" = "none" }
  card "onboard" {
    name        = "eth*"
    driver      = "e1000e"
    mac         = "02:00:5e:*"
    offloads    = { tso = false, gso = false }
    eee         = false
    wake_on_lan = true
  }
  zram {
    size      = "50%"
    algorithm = "zstd"
  }
}

file "/etc/steppe/registry.json" {
  content = "{}"
  secret  = true
}

disks {
  system {
    path     = "/dev/disk/by-id/nvme-example_0123"
    serial   = "0123"
    min_size = "64GiB"
    wipe     = false
  }
  data {
    min_size   = "1TB"
    filesystem = "xfs"
  }
}

keys {
  trusted = [<<PEM
-----BEGIN CERTIFICATE-----
…
-----END CERTIFICATE-----
PEM
  ]
  refused = ["0000000000000000000000000000000000000000000000000000000000000000"]
}

ca {
  certificates = [<<PEM
-----BEGIN CERTIFICATE-----
…
-----END CERTIFICATE-----
PEM
  ]
}

proxy {
  http   = "http://proxy.example.org:3128"
  https  = "http://proxy.example.org:3128"
  except = ["10.0.0.0/8", "example.org"]
}

security {
  version = 1
}

agent {
  bind_addr = "0.0.0.0"
}
