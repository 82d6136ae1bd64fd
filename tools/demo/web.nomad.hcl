# A web server on every machine of tools/run. It passes /guestbook/ on to that service, which it finds by its name.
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

      # httpd runs index.cgi for a folder that has no index.html.
      template {
        data        = "\n"
        destination = "local/guestbook/empty"
      }

      template {
        destination = "local/cgi-bin/index.cgi"
        perms       = "755"
        data        = <<-SH
          #!/bin/sh
          length=$((CONTENT_LENGTH))
          { printf '%s /cgi-bin/guestbook HTTP/1.0\r\nContent-Length: %s\r\n\r\n' "$REQUEST_METHOD" $length; head -c $length; } |
            nc -w 20 guestbook.service.consul 8081 ||
            printf 'Status: 502 Bad Gateway\r\nContent-Type: text/plain\r\n\r\nThe guestbook does not answer: see steppe health.\n'
        SH
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
