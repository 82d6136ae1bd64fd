# A web server on every machine of tools/run. It passes /guestbook on to that service, which it finds by its name.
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
        args  = ["httpd", "-f", "-h", "/local", "-c", "/local/httpd.conf"]
        ports = ["http"]
        init  = true
      }

      template {
        data        = "hello from a container on {{ env \"node.unique.name\" }}\n"
        destination = "local/index.html"
      }

      template {
        data        = "P:/guestbook:guestbook.service.consul:8081/cgi-bin/guestbook\n"
        destination = "local/httpd.conf"
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
