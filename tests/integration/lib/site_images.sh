# Builds the product's image for the guests of lib/site_machines.sh. Scripts call `site_image` before they source that
# library, because packages can be downloaded only outside the site's network.
site_programs=${STEPPE_BIN:-/src/build/release/bin}
site_images=$site_programs/../site-images

# The product's spec, compressed in less time and with kernel arguments for a slow emulator. Firmware in setup mode
# enrols the key; the ordinary OVMF has no Secure Boot.
site_spec() {
  sed '/^limits {/,/^}/d; s/"panic=30"/"panic=1", "no_timer_check"/' /src/image/steppe.hcl
  cat <<HCL
compression {
  level = 1
  block = "128KiB"
}
limits {
  image     = "96MiB"
  task_root = "24MiB"
}
sign {
  key         = "$site_images/key.key"
  certificate = "$site_images/key.crt"
  enroll      = "force"
}
HCL
}

# site_image NAME BUILD-WORDS...: builds $site_images/NAME, unless it is up to date. $programs and $builder can name others.
site_image() {
  [ $$ != 1 ] || return 0 # The script is running for the second time, inside the site.
  mkdir -p "$site_images"
  { flock 9; build_site_image "$@"; } 9>"$site_images/building" # Scripts that run side by side share images.
}

build_site_image() {
  local out=$site_images/$1 from=${programs:-$site_programs} builder=${builder:-$site_programs/steppe-image} inputs

  [ -e "$site_images/key.key" ] || "$builder" keygen "$site_images/key" >/dev/null || exit 1
  site_spec >"$site_images/steppe.hcl"
  cp /src/image/steppe*.lock "$site_images"

  inputs=$(echo "$*" | cat - "$site_images"/{steppe.*,key.crt} "$builder" "$from"/steppe{,-init,-node,-executor} | sha256sum)
  [ "$(cat "$out/inputs" 2>/dev/null)" != "$inputs" ] || return 0

  rm -rf "$out"
  "$builder" build "$site_images/steppe.hcl" -var "bin=$from" -var drivers=minimal -o "$out" "${@:2}" || exit 1
  echo "$inputs" >"$out/inputs"
}
