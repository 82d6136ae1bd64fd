# Static programs that tests run as tasks: the example service that tools/run fetches as an artifact, a task that
# numbers its lines, and a service that answers probes.
foreach(name hello counting answering)
  add_executable(${name}-service ${name}.c)
  target_compile_options(${name}-service PRIVATE -fno-sanitize=all)
  target_link_options(${name}-service PRIVATE -static -fno-sanitize=all)
  set_target_properties(${name}-service PROPERTIES POSITION_INDEPENDENT_CODE OFF)
endforeach()
