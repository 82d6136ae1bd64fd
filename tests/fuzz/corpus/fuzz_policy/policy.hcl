namespace "de*" {
  policy = "read"
  capabilities = ["alloc-exec"]
  variables {
    path "a/*" { capabilities = ["read", "deny"] }
  }
}
node_pool "*" { policy = "write" }
host_volume "a" { policy = "read" }
operator { capabilities = ["keyring-read"] }
node { policy = "deny" }
