# The container job that tools/run starts: a web server on every machine, behind a mapped port.
variable "image" {
  type        = string
  description = "an image of busybox"
}

job "web" {
  type = "system"

  group "web" {
    network {
      mode = "bridge" # a group's ports answer on every address of the node

      port "http" {
        static = 8080
        to     = 80
      }
    }

    task "server" {
      driver = "docker"

      config {
        image = var.image
        args  = ["httpd", "-f", "-h", "/local"]
        ports = ["http"]
        init  = true
      }

      template {
        data        = "hello from a container on {{ env \"node.unique.name\" }}\n"
        destination = "local/index.html"
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
