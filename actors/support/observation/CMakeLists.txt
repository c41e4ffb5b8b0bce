# Observes the files that processes use. The preloaded library is embedded, so that it reaches every node and package
# together with the program.
file(GLOB preload_sources CONFIGURE_DEPENDS preload/*.cpp)
file(GLOB preload_headers CONFIGURE_DEPENDS protocol.h preload/*.h)
set(preload ${CMAKE_CURRENT_BINARY_DIR}/libtroupe_preload.so)
# It gets none of the project's flags, such as a sanitizer. Without the C library, its symbols have no versions, so it
# also loads in a container with an older glibc. Before glibc 2.34, dlsym() is in libdl.
add_custom_command(
  OUTPUT ${preload}
  COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -O2 -Wall -Wextra -s -shared -fPIC -fvisibility=hidden -fno-exceptions -fno-rtti
          -fno-threadsafe-statics -fno-stack-protector -U_FORTIFY_SOURCE -I${troupe_SOURCE_DIR} ${preload_sources}
          -nodefaultlibs -lgcc -Wl,--no-as-needed -l:libdl.so.2 -o ${preload}
  DEPENDS ${preload_sources} ${preload_headers}
  COMMENT "Building the preloaded library")
# ccache does not see the file that the assembler includes, so the source has the digests of the library's sources.
set(digests "")
foreach(file ${preload_sources} ${preload_headers} ${CMAKE_CURRENT_LIST_FILE})
  file(SHA1 ${file} digest)
  string(APPEND digests ${digest})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endforeach()
configure_file(embedded.cpp.in embedded.cpp @ONLY)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/embedded.cpp PROPERTIES OBJECT_DEPENDS ${preload}
                            SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -fno-lto)
troupe_public_library(observation observation.cpp ${CMAKE_CURRENT_BINARY_DIR}/embedded.cpp ${preload})
target_link_libraries(troupe_observation PUBLIC troupe_actors)
troupe_use_precompiled(troupe_precompiled troupe_observation)
