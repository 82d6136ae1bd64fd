# Finds the previous release: its package in $STEPPE_RELEASES, or else what tools/previous/build has made.
# $from_release can name the commit of an earlier one.
previous_commit=${from_release:-$(head -c 8 /src/tools/previous/commit)}
previous_build=/src/build/previous/$previous_commit
previous_package=${STEPPE_RELEASES:-$previous_build}/steppe-$previous_commit.deb
[ -f "$previous_package" ] || previous_package=$previous_build/steppe-$previous_commit.deb

need_previous_package() {
  [ -f "$previous_package" ] ||
    skip_test "no upgrade is tested: set STEPPE_RELEASES to a folder with steppe-$previous_commit.deb, or run tools/previous/build"
}

# Sets $previous_programs to a folder with a machine's programs of that release. Fails if there are none.
find_previous_programs() {
  local archive=${STEPPE_RELEASES:-}/programs-$previous_commit.tar.xz
  previous_programs=$previous_build
  [ ! -d "$previous_programs" ] || return 0

  previous_programs=/tmp/programs-$previous_commit
  [ -d "$previous_programs" ] || { [ -f "$archive" ] && mkdir "$previous_programs" && tar -xf "$archive" -C "$previous_programs"; }
}

# unpack_release COMMIT: unpacks that release's package into the folder $work/COMMIT, or skips the test.
unpack_release() {
  local package=${STEPPE_RELEASES:-}/steppe-$1.deb
  [ -f "$package" ] || package=/src/build/previous/$1/steppe-$1.deb
  [ -f "$package" ] || skip_test "no upgrade is tested: set STEPPE_RELEASES to a folder with steppe-$1.deb"
  # shellcheck disable=SC2154 # lib/agent.sh sets work
  must dpkg-deb -x "$package" "$work/$1"
}

# previous_site_image NAME BUILD-WORDS...: like site_image, but with that release's builder, programs and spec.
previous_site_image() {
  [ $$ != 1 ] || return 0
  local specs=/tmp/image-$previous_commit
  mkdir -p "$specs"
  git -c safe.directory=/src -C /src archive "$previous_commit:image" | tar -x -C "$specs" ||
    { echo "FAILED  this checkout lacks commit $previous_commit: run git fetch --unshallow, and use no linked work tree"; exit 1; }
  programs=$previous_programs builder=$previous_programs/steppe-image site_image "$@"
}
