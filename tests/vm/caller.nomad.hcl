# For the machines of tools/run: a container on node-3 that keeps asking for a service on node-1, by name.
variable "image" {
  type = string
}

job "caller" {
  update {
    min_healthy_time = "1s"
    healthy_deadline = "9m"
  }

  group "callee" {
    constraint {
      attribute = "${node.unique.name}"
      value     = "node-1"
    }
    network {
      port "http" {
        static = 8090
        to     = 80
      }
    }
    service {
      name = "callee"
      port = "http"
      check {
        type     = "http"
        path     = "/"
        interval = "10s"
        timeout  = "10s"
      }
    }
    task "t" {
      driver = "docker"
      config {
        image = var.image
        args  = ["sh", "-c", "echo hello from ${node.unique.name} >/local/index.html; httpd -f -h /local"]
        ports = ["http"]
      }
    }
  }

  group "caller" {
    constraint {
      attribute = "${node.unique.name}"
      value     = "node-3"
    }
    network {
      mode = "bridge"
      port "http" {
        static = 8080
        to     = 80
      }
    }
    task "t" {
      driver = "docker"
      config {
        image = var.image
        args  = ["httpd", "-f", "-h", "/local"]
        ports = ["http"]
      }
      template {
        data        = "#!/bin/sh\necho; wget -T 20 -qO- http://callee.service.consul:8090/\n"
        destination = "local/cgi-bin/call"
        perms       = "755"
      }
      template {
        data        = "#!/bin/sh\necho; nslookup -type=a callee.service.consul\n"
        destination = "local/cgi-bin/resolve"
        perms       = "755"
      }
    }
  }

  group "process" {
    task "t" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "while :; do ping -c 1 -W 1 callee.service.consul 2>&1; sleep 5; done"]
      }
    }
  }
}
