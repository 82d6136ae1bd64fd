# The builder's downloads, and the channel that it publishes.
type      = "host"
name      = "builder"
namespace = "builder"
plugin_id = "mkdir"

capability {
  access_mode     = "single-node-multi-writer"
  attachment_mode = "file-system"
}

constraint {
  attribute = "${attr.cpu.arch}"
  value     = "amd64"
}
