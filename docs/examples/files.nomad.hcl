# Files on port 8088: browsers list and download them, and `curl -T` uploads. Users are in the variable nomad/jobs/files.
job "files" {
  group "files" {
    network {
      port "http" {
        static = 8088
        to     = 80
      }
    }

    volume "files" {
      type   = "host"
      source = "files"
      sticky = true
    }

    task "nginx" {
      driver = "docker"

      config {
        image = "nginx:latest"
        args  = ["nginx", "-c", "/local/nginx.conf"]
        ports = ["http"]
      }

      volume_mount {
        volume      = "files"
        destination = "/srv"
      }

      template {
        data        = "{{ with nomadVar \"nomad/jobs/files\" }}{{ .users }}{{ end }}"
        destination = "secrets/users"
        change_mode = "noop"
      }

      template {
        data        = <<-CONF
          daemon off;
          user nginx;
          events {}
          http {
            server {
              listen 80;
              root /srv;
              autoindex on;
              dav_methods PUT DELETE MKCOL COPY MOVE;
              create_full_put_path on;
              client_max_body_size 0;
              client_body_temp_path /srv/.uploads;
              auth_basic files;
              auth_basic_user_file /secrets/users;
            }
          }
        CONF
        destination = "local/nginx.conf"
      }
    }
  }
}
