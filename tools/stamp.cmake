# Writes the definition of program_version() (init/base/version.h). The file is left alone while it is up to date.
#
#   cmake -DSOURCES=CHECKOUT -DRELEASE=0.4.0 -DOUTPUT=FILE -P tools/stamp.cmake
#
#   0.4.0                     the commit has the tag v0.4.0
#   0.4.0+g1a2b3c4d           any other commit
#   0.4.0+g1a2b3c4d.modified  the agent's sources differ from that commit
#   0.4.0+unknown             neither a repository nor the output of `git archive`
cmake_minimum_required(VERSION 3.28)

# `git archive` fills these in (.gitattributes).
set(commit [==[$Format:%H$]==])
set(names [==[$Format:%D$]==])
set(changes "")

function(ask_git out)
  # Root builds in checkouts that other users own.
  execute_process(COMMAND git -c safe.directory=${SOURCES} --no-optional-locks -C ${SOURCES} ${ARGN}
                  OUTPUT_VARIABLE answer OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  set(${out} "${answer}" PARENT_SCOPE)
endfunction()

if(EXISTS ${SOURCES}/.git)
  ask_git(commit rev-parse HEAD)
  ask_git(names log -1 --no-show-signature --format=%D)
  ask_git(changes status --porcelain -- CMakeLists.txt agent drivers init)
endif()
string(SUBSTRING "${commit}" 0 8 commit)
string(REPLACE ", " ";" names "${names}")

if(NOT commit MATCHES "^[0-9a-f]+$")
  set(version ${RELEASE}+unknown)
elseif(NOT changes STREQUAL "")
  set(version ${RELEASE}+g${commit}.modified)
elseif("tag: v${RELEASE}" IN_LIST names)
  set(version ${RELEASE})
else()
  set(version ${RELEASE}+g${commit})
endif()

file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "init/base/version.h"

static_assert(steppe::kReleaseVersion == "@RELEASE@", "CMakeLists.txt and init/base/version.h name different releases");

std::string_view steppe::program_version() { return "@version@"; }
]])
