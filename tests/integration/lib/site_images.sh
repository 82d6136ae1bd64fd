# Builds the product's image for the guests of lib/site_machines.sh. Scripts call `site_image` before they source that
# library, because packages can be downloaded only outside the site's network.
# shellcheck disable=SC2154 # image_cache.sh sets image_key
. /src/tests/vm/image_cache.sh
site_programs=${STEPPE_BIN:-/src/build/release/bin}
site_images=/tmp/site-images

# The product's spec, compressed in less time and with kernel arguments for a slow emulator. Firmware in setup mode
# enrols the key; the ordinary OVMF has no Secure Boot.
site_spec() {
  sed 's/default = "best"/default = "fast"/; s/"panic=30"/"panic=1", "no_timer_check"/' "${specs:-/src/image}/steppe.hcl"
  cat <<HCL
sign {
  key         = "$image_key.key"
  certificate = "$image_key.crt"
  enroll      = "${enroll_keys:-force}"
}
HCL
}

# site_image NAME BUILD-WORDS...: provides $site_images/NAME. $programs, $builder and the folder $specs can name others.
site_image() {
  [ $$ != 1 ] || return 0 # The script is running for the second time, inside the site.
  make_image_key || exit 1
  mkdir -p $site_images
  site_spec >$site_images/steppe.hcl
  cp "${specs:-/src/image}"/steppe*.lock $site_images

  cached_image "$site_images/$1" $site_images/steppe.hcl -var "bin=${programs:-$site_programs}" -var drivers=minimal \
    "${@:2}" || exit 1
}
