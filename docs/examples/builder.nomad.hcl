# Rebuilds the machines' image when Debian has newer packages, signs it, and publishes it in the volume "builder".
variable "image" {
  description = "URL of steppe-builder.tar.gz"
}
variable "sha256" {
  description = "Its checksum: this container gets the signing key"
}
variable "mirror" {
  description = "URL of a Debian mirror that has debian-security beside it"
}
variable "variables" {
  description = "NAME=VALUE words for image/steppe.hcl; the default gives the generic image"
  default     = "gpu=all wifi=all shares=true tools=true kvm=true raid=true zram=true binfmt=true ceph=true filesystems=true bluetooth=true modem=true video=true restic=true"
}
variable "architectures" {
  default = "amd64"
}

job "builder" {
  namespace = "builder"
  type      = "batch"

  periodic {
    crons            = ["0 1 * * *"]
    prohibit_overlap = true
  }

  group "builder" {
    volume "builder" {
      type   = "host"
      source = "builder"
    }

    ephemeral_disk {
      size = 1000
    }

    restart {
      attempts = 0
    }

    task "build" {
      driver = "docker"

      artifact {
        source = var.image
        options {
          checksum = "sha256:${var.sha256}"
          archive  = false
        }
      }

      config {
        load  = "steppe-builder.tar.gz"
        image = "steppe-builder:0.4.0"
      }

      env {
        MIRROR        = var.mirror
        VARIABLES     = var.variables
        ARCHITECTURES = var.architectures
      }

      identity {
        env = true
      }

      template {
        destination = "secrets/image.key"
        perms       = "600"
        data        = "{{ with nomadVar \"nomad/jobs/builder\" }}{{ .key }}{{ end }}"
      }

      template {
        destination = "secrets/image.crt"
        data        = "{{ with nomadVar \"nomad/jobs/builder\" }}{{ .certificate }}{{ end }}"
      }

      volume_mount {
        volume      = "builder"
        destination = "/builder"
      }

      resources {
        cpu    = 1000
        memory = 3000
      }
    }
  }
}
