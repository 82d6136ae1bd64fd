"""A device joins from behind NAT, and serves a page under its own name and login, also after a power cut."""

from owner import retry
from project import Project
from world import World

DEVICE = "c9"
# The hash is that of "sesame".
LOGIN = "ann:$2a$04$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW"
JOB = """job "panel" {
  type      = "system"
  node_pool = "field"
  group "g" {
    network {
      mode = "bridge"
      port "http" { to = 80 }
    }
    service {
      name = "panel"
      port = "http"
      tags = ["steppe.https=${node.unique.name}.devices.internal login"]
    }
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        image = "busybox:1"
        init  = true
        args  = ["sh", "-c", "echo panel >/tmp/index.html; exec httpd -f -h /tmp"]
      }
    }
  }
}"""


def device_behind_nat(world: World, _: Project) -> None:
    owner = world.owner
    name = f"{DEVICE}.devices.internal"
    world.logins[name] = "ann:sesame"

    owner.site("join_device_behind_nat", DEVICE)
    owner.run("var", "put", f"nomad/nodes/{DEVICE}/panel", f"ingress_login={LOGIN}")
    owner.run("job", "run", "-detach", "-", given=JOB)
    retry(lambda: world.ingress.require_page(name, world.logins[name]))

    owner.site("cut_power_behind_nat", DEVICE)
    retry(lambda: world.ingress.require_page(name, world.logins[name]))
