job "hello" {
  group "web" {
    shutdown_delay = "1s"

    network {
      port "http" {
        static = 8000
        to     = 80
      }
    }

    service {
      name = "hello"
      port = "http"
    }

    task "server" {
      driver = "docker"
      config {
        image = "busybox:1"
        init  = true
        args  = ["sh", "-c", "echo Hello from Steppe >/local/index.html; exec httpd -f -v -h /local"]
        ports = ["http"]
      }
    }
  }
}
