cmake_minimum_required(VERSION 4.4)
project(steppe VERSION 0.4.0 LANGUAGES C CXX)

# Two trees: `release` is what ships; `asan` adds ASan, UBSan and fuzzing instrumentation and is shared by unit tests
# and fuzz targets; with STEPPE_PLAIN_TREE it instruments only the rooms of tools/sanitized-rooms and links the others
# from that release tree. A third, `check`, is not optimised: whether another compiler takes the code. A fourth,
# `tsan`, adds ThreadSanitizer, for the rooms of tools/threaded-rooms.
set(STEPPE_TREE release CACHE STRING "release, asan, tsan or check")
set_property(CACHE STEPPE_TREE PROPERTY STRINGS release asan tsan check)
set(STEPPE_PLAIN_TREE "" CACHE PATH "for an asan tree: a release tree that is built already")
option(STEPPE_WERROR "Treat compiler warnings as errors" OFF)
set(STEPPE_UNGROUPED "" CACHE STRING "Rooms whose groups of tools/room-groups are compiled room by room, or all")
option(BUILD_TESTING "Build the tests and benchmarks" ON)
if(CMAKE_CROSSCOMPILING)
  set(BUILD_TESTING OFF)
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_FIND_LIBRARY_SUFFIXES .a .so)  # static where Debian has a static library
# CMake also searches its own installation, which in the build root has libraries that are not Debian's.
set(CMAKE_SYSTEM_PREFIX_PATH /usr/local /usr /)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_COMPILE_WARNING_AS_ERROR ${STEPPE_WERROR})

if(NOT CMAKE_BUILD_TYPE AND STEPPE_TREE STREQUAL "release")
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release, RelWithDebInfo, MinSizeRel or Debug" FORCE)
endif()
# No build type defines NDEBUG: assertions stay on.
foreach(language C CXX)
  set(CMAKE_${language}_FLAGS_RELEASE "-O2")
  set(CMAKE_${language}_FLAGS_RELWITHDEBINFO "-O2 -g")
  set(CMAKE_${language}_FLAGS_MINSIZEREL "-Os")
endforeach()

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wno-missing-field-initializers -fno-omit-frame-pointer
                    -ffile-prefix-map=${CMAKE_SOURCE_DIR}/= -ffunction-sections -fdata-sections)
add_compile_definitions(_FILE_OFFSET_BITS=64 BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Of a unity file only what stands in itself counts as its own for this warning; every .cc of ours is included there.
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
endif()
if(STEPPE_TREE STREQUAL "asan")
  add_compile_options(-O1 -gline-tables-only -fsanitize=address,undefined -fno-sanitize-recover=all)
  if(STEPPE_PLAIN_TREE)
    # UBSan's checks at each member access and call take a third of the compile time, so they run only with
    # `tools/test --long`. ASan still stops at a null, freed or out-of-bounds pointer.
    add_compile_options(-fno-sanitize=null,alignment,vptr,object-size)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
      add_compile_options(-fno-sanitize=function)
    endif()
  endif()
  # Of a test's own files, which took longer than all that they test: the checks stay, fuzzing is not about them.
  set(STEPPE_TEST_OPTIONS -O0)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    add_compile_options(-fsanitize=fuzzer-no-link)
    list(APPEND STEPPE_TEST_OPTIONS -fno-sanitize=fuzzer-no-link)
  endif()
  add_link_options(-fsanitize=address,undefined)
elseif(STEPPE_TREE STREQUAL "tsan")
  add_compile_options(-O1 -gline-tables-only -fsanitize=thread)
  add_link_options(-fsanitize=thread)
  set(STEPPE_TEST_OPTIONS -O0)
elseif(STEPPE_TREE STREQUAL "check")
  add_compile_options(-O0)
else()
  # Indirect jumps land only where they may: by the processor's own means.
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    set(branches -mbranch-protection=standard)
  else()
    set(branches -fcf-protection)
  endif()
  add_compile_options($<$<NOT:$<CONFIG:Debug>>:-D_FORTIFY_SOURCE=3> -fstack-protector-strong ${branches})
  add_link_options(-static-libgcc -static-libstdc++ -Wl,-z,relro,-z,now)
  # Of a test's own files; what it tests is as it ships. They were more than a third of a build's time.
  set(STEPPE_TEST_OPTIONS -O0 -U_FORTIFY_SOURCE)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Most of the code runs seldom: it is inlined where that makes it smaller. A third less time to compile and a quarter
  # less to ship; the rooms that benches are about say HOT.
  set(STEPPE_COLD_OPTIONS "SHELL:-mllvm -inline-threshold=25")
  # We throw nothing, and a library's exception ends the process: no code for unwinding is generated (decision 0106).
  add_compile_options($<$<AND:$<COMPILE_LANGUAGE:CXX>,$<NOT:$<BOOL:$<TARGET_PROPERTY:STEPPE_CATCHES>>>>:-fignore-exceptions>)
  add_link_options(-fuse-ld=lld)
  if(STEPPE_TREE STREQUAL "release" AND CMAKE_BUILD_TYPE MATCHES "^Rel")
    # For the rooms of tools/cold-rooms. -Oz would need precompiled headers of its own.
    set(STEPPE_SMALL_OPTIONS -O1 "SHELL:-mllvm -force-attribute=minsize" "SHELL:-mllvm -force-attribute=optsize")
  endif()
  if(STEPPE_TREE STREQUAL "release")
    # Relative relocations packed (1.3 MB less to read at every start), equal functions whose address nobody takes folded.
    add_link_options(-Wl,-z,pack-relative-relocs -Wl,--icf=safe)
  endif()
endif()
add_link_options(-Wl,--gc-sections)

include(GNUInstallDirs)
find_package(Threads REQUIRED)
if(BUILD_TESTING)
  find_package(GTest REQUIRED)
  enable_testing()
endif()
include(tools/rooms.cmake)
include(tools/room_groups.cmake)

# Every folder with a CMakeLists.txt of its own is a room.
file(GLOB_RECURSE room_files CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR}
     init/*/CMakeLists.txt drivers/*/CMakeLists.txt agent/*/CMakeLists.txt image/*/CMakeLists.txt
     tests/*/CMakeLists.txt bench/*/CMakeLists.txt tools/*/CMakeLists.txt)
if(CMAKE_CROSSCOMPILING)
  # What runs on a node. The rest runs where it is built.
  list(FILTER room_files INCLUDE REGEX "^(init|drivers|agent)/")
elseif(NOT BUILD_TESTING)
  list(FILTER room_files EXCLUDE REGEX "^(tests|bench)/")
endif()
foreach(file IN LISTS room_files)
  get_filename_component(room ${file} DIRECTORY)
  add_subdirectory(${room})
endforeach()
steppe_precompile()

# steppe looks for steppe-executor beside itself.
install(TARGETS steppe steppe-executor)
install(FILES tools/package/completion/steppe.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
        RENAME steppe)
install(FILES README.md CHANGELOG.md LICENSE tools/package/steppe.hcl tools/package/steppe.service TYPE DOC)
install(DIRECTORY docs TYPE DOC)
