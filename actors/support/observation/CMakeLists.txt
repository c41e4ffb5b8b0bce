# Observes the files that processes use. The preloaded library is embedded, so that it reaches every node and package
# together with the program.
add_subdirectory(preload)
set(preload ${CMAKE_CURRENT_BINARY_DIR}/preload/libtroupe_preload.so)
file(GLOB preload_files CONFIGURE_DEPENDS protocol.h path_rules.h preload/*)
# ccache does not see the file that the assembler includes, so the source has the digests of the library's sources.
set(digests "")
foreach(file ${preload_files})
  file(SHA1 ${file} digest)
  string(APPEND digests ${digest})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endforeach()
configure_file(embedded.cpp.in embedded.cpp @ONLY)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/embedded.cpp PROPERTIES OBJECT_DEPENDS ${preload}
                            SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -fno-lto)
troupe_public_library(observation observation.cpp ${CMAKE_CURRENT_BINARY_DIR}/embedded.cpp)
add_dependencies(troupe_observation troupe_preload)
target_link_libraries(troupe_observation PUBLIC troupe_actors)
troupe_use_precompiled(troupe_precompiled troupe_observation)
