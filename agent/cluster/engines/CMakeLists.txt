# The engines of consensus and gossip: one Rust static library, built by cargo from its lock file. The target
# directory is shared by all trees of a machine (cargo locks it): the crates compile once.
file(GLOB engine_sources CONFIGURE_DEPENDS ../../raft/engine/src/*.rs ../../raft/engine/Cargo.toml
     ../gossip/engine/src/*.rs ../gossip/engine/Cargo.toml)
if(DEFINED ENV{CARGO_HOME})
  set(STEPPE_CARGO_TARGET $ENV{CARGO_HOME}/steppe-raft-target)
else()
  set(STEPPE_CARGO_TARGET ${CMAKE_BINARY_DIR}/cargo)
endif()
set(engine_library ${CMAKE_CURRENT_BINARY_DIR}/libsteppe_engines.a)
set(engine_target)
if(CMAKE_CROSSCOMPILING)
  set(engine_target STEPPE_RUST_TARGET=${STEPPE_RUST_TARGET})
endif()
add_custom_command(
  OUTPUT ${engine_library}
  COMMAND ${CMAKE_COMMAND} -E env CARGO_TARGET_DIR=${STEPPE_CARGO_TARGET} ${engine_target} ${CMAKE_CURRENT_SOURCE_DIR}/build ${engine_library}
  DEPENDS ${engine_sources} Cargo.toml Cargo.lock rust-toolchain.toml lib.rs build
  COMMENT "Building the engines (cargo)" VERBATIM)
add_custom_target(steppe_engines_build DEPENDS ${engine_library})
add_library(steppe::engines STATIC IMPORTED GLOBAL)
set_target_properties(steppe::engines PROPERTIES IMPORTED_LOCATION ${engine_library})
add_dependencies(steppe::engines steppe_engines_build)

# What the released raft crate does without our guards: the evidence for each of them. Compiles the crates once more, for
# tests that catch panics: about three minutes of one core.
add_test(NAME agent_raft_engine_trial
         COMMAND ${CMAKE_COMMAND} -E env CARGO_TARGET_DIR=${STEPPE_CARGO_TARGET} cargo test --quiet --release --locked --offline
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}/agent/raft/engine)
set_tests_properties(agent_raft_engine_trial PROPERTIES LABELS long TIMEOUT 1800)
