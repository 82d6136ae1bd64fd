# For `tools/run --from SITE`: takes the program and the image from what tools/release made, and checks them.
# shellcheck disable=SC2154,SC2034 # the files of this folder share their variables
downloads=$state/site

# fetch_from SITE PATH: saves that file in $downloads.
fetch_from() {
  local file=$downloads/${2##*/}
  case $1 in
    http://* | https://*) sdk sh -c 'CURL_CA_BUNDLE=$CARGO_HTTP_CAINFO curl -fsSL --retry 3 -o "$0" "$1"' "$file" "$1/$2" ;;
    *) cat "$1/$2" >"$file" ;;
  esac || die "$1 has no $2: give the folder or the URL of a site that tools/release made"
}

has_checksum() { (cd "$downloads" && [ -f "$1" ] && grep -qxF "$(sha256sum "$1")" SHA256SUMS); }

# fetch_listed SITE VERSION PATTERN: fetches the file of the signed list whose name matches, and prints its path.
fetch_listed() {
  local name
  name=$(cut -c67- "$downloads/SHA256SUMS" | grep -xE '[A-Za-z0-9._+~^-]+' | grep -xEm 1 "$3") ||
    die "version $2 of $1 has no file like $3"
  has_checksum "$name" || fetch_from "$1" "$2/$name"
  has_checksum "$name" || die "$name of $1 does not have its signed checksum"
  echo "$downloads/$name"
}

# fetch_checksums SITE VERSION
fetch_checksums() {
  local key=$downloads/channel.crt origin=${STEPPE_SITE_KEY:-"the site's own key"}
  if [ -n "${STEPPE_SITE_KEY:-}" ]; then
    cp "$STEPPE_SITE_KEY" "$key" || die "STEPPE_SITE_KEY must name the publisher's certificate"
  else
    [[ $1 != http://* ]] || die "$1 has no TLS, so its own key proves nothing: set STEPPE_SITE_KEY to the publisher's certificate"
    fetch_from "$1" channel/channel.crt
  fi

  fetch_from "$1" "$2/SHA256SUMS"
  fetch_from "$1" "$2/SHA256SUMS.sig"
  sdk openssl x509 -in "$key" -pubkey -noout -out "$key.pub" &&
    sdk openssl dgst -sha256 -verify "$key.pub" -signature "$downloads/SHA256SUMS.sig" "$downloads/SHA256SUMS" >/dev/null 2>&1 ||
    die "the checksums of $1 are not signed by $origin"
  say "version $2, signed by $origin"
}

# take_programs SITE: lays them out as a build does. Sets $site_version.
take_programs() {
  local archive example new=$site_tree.new
  mkdir -p "$downloads"
  fetch_from "$1" latest
  site_version=$(cat "$downloads/latest")
  [[ $site_version =~ ^[0-9][A-Za-z0-9._+~^-]*$ ]] || die "$1/latest does not hold a version"

  fetch_checksums "$1" "$site_version"
  archive=$(fetch_listed "$1" "$site_version" 'steppe_.*_linux_amd64.tar.gz') || exit
  example=$(fetch_listed "$1" "$site_version" steppe-example.tar.gz) || exit

  rm -rf "$new"
  mkdir -p "$new/bin"
  tar -xzf "$archive" -C "$new" --strip-components=1 --wildcards '*/bin/steppe' &&
    tar -xzf "$example" -C "$new/bin" hello-service || die "the programs of $1 could not be unpacked"
  ln -s bin "$new/portable"
  rm -rf "$site_tree"
  mv "$new" "$site_tree"
  tree=$site_tree
}

# take_image SITE: leaves it where build_first_image would.
take_image() {
  local image line
  image=$(fetch_listed "$1" "$site_version" 'steppe-.*-amd64.img.xz') || exit
  line="  sha256 $(sha256sum <"$image" | cut -c1-64)"
  ! grep -qsxF "$line" "$state/image/log" || return 0

  rm -rf "$state/image"
  mkdir "$state/image"
  sdk xz -dc "$image" >"$state/image/site.raw" || die "$image could not be unpacked"
  echo "$line" >"$state/image/log"
}
