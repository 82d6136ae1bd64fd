# steppe-profile 1 r2/0 web@000000000002
version = 1
time {
  servers = ["two.lan"]  # profile web
}
