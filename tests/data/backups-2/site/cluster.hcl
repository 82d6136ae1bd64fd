folder {
  name = "site"
}

notify "phone" {
  type = "ntfy"
  url  = variable("notify/phone", "url")
}

settings { kept_pulls = "2GiB" }
