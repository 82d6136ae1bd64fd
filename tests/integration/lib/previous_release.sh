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
