# For tests/integration/lib/site_machines.sh, which fills in the machine's name.
job "journal-MACHINE" {
  group "journal" {
    update {
      min_healthy_time = "1s"
    }

    migrate {
      min_healthy_time = "1s"
    }

    network {
      port "http" { static = 8080 }
    }

    volume "journal" {
      type   = "host"
      source = "MACHINE"
    }

    task "journal" {
      driver = "docker"

      artifact { source = "http://10.96.0.254:8000/journal.image" }

      config {
        load  = "journal.image"
        image = "journal:1"
        init  = true
        ports = ["http"]
        args = [
          "/bin/busybox", "sh", "-ec",
          "cat /proc/sys/kernel/random/boot_id >>/journal/boots; sync; exec httpd -f -p 8080 -h /journal",
        ]
      }

      volume_mount {
        volume      = "journal"
        destination = "/journal"
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
