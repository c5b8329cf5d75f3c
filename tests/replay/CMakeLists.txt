# The logs that releases have written, replayed by today's code (docs/internals/testing.md).
add_executable(check_recording check_recording.c ../fuzz/temp_dir.c)
target_link_libraries(check_recording hf_node_server)

# The archive logs/0.3/jobs.tar.xz is unpacked into logs/0.3/jobs, for the test recorded_0.3_jobs.
file(GLOB archives CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} logs/*/*.tar.xz)
foreach(archive ${archives})
  string(REPLACE .tar.xz "" recording ${archive})
  string(REGEX REPLACE "logs/(.*)/" "recorded_\\1_" name ${recording})
  add_custom_command(OUTPUT ${recording}/hashes DEPENDS ${archive} VERBATIM
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${recording}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${recording}
    COMMAND ${CMAKE_COMMAND} -E chdir ${recording} ${CMAKE_COMMAND} -E tar xf ${CMAKE_CURRENT_SOURCE_DIR}/${archive} --touch)
  list(APPEND unpacked ${recording}/hashes)
  add_test(NAME ${name} COMMAND check_recording ${recording})
  set_tests_properties(${name} PROPERTIES LABELS portable TIMEOUT 1800)
endforeach()
add_custom_target(recorded_logs DEPENDS ${unpacked})
add_dependencies(check_recording recorded_logs)
foreach(group ctest_programs usual_programs portable_tests)
  add_dependencies(${group} check_recording)
endforeach()
