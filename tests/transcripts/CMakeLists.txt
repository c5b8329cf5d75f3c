# Directed tests on virtual time (docs/internals/transcripts.md). Each file TOPIC/NAME.txt is one test of ctest.
file(GLOB sources CONFIGURE_DEPENDS runner/*.c)
add_executable(transcript ${sources})
target_link_libraries(transcript simulator)
add_dependencies(ctest_programs transcript)
set_target_properties(transcript PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME transcript_runner COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/runner/test_runner.sh $<TARGET_FILE:transcript>)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*.txt)
foreach(file ${files})
  string(REGEX REPLACE "(.*)/(.*)\\.txt" "transcript_\\1_\\2" name ${file})
  add_test(NAME ${name} COMMAND transcript ${CMAKE_CURRENT_SOURCE_DIR}/${file})
endforeach()
