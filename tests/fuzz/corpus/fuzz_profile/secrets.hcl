profile "all" {
  priority = -1
  install { min_size = "8GiB" }
}
network {
  wifi "Shop" { passphrase = "correct horse" }
}
file "/etc/steppe/key" {
  content = <<KEY
$${a} "b"
KEY
}
