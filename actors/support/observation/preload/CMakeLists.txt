# The library loads into any program, so it gets none of the project's flags, such as a sanitizer.
foreach(variable CXX_FLAGS CXX_FLAGS_DEBUG CXX_FLAGS_RELEASE CXX_FLAGS_RELWITHDEBINFO CXX_STANDARD_LIBRARIES MODULE_LINKER_FLAGS)
  set(CMAKE_${variable} "")
endforeach()
set_directory_properties(PROPERTIES COMPILE_OPTIONS "" COMPILE_DEFINITIONS "" LINK_OPTIONS "" LINK_LIBRARIES "")
add_library(troupe_preload MODULE descriptors.cpp files.cpp listings.cpp log.cpp own_versions.cpp paths.cpp programs.cpp)
set_target_properties(troupe_preload PROPERTIES LIBRARY_OUTPUT_DIRECTORY $<1:${CMAKE_CURRENT_BINARY_DIR}> SKIP_BUILD_RPATH ON
                      INTERPROCEDURAL_OPTIMIZATION OFF DEBUG_POSTFIX "")
target_include_directories(troupe_preload PRIVATE ${troupe_SOURCE_DIR})
target_compile_options(troupe_preload PRIVATE -O2 -Wall -Wextra -fvisibility=hidden -fno-exceptions -fno-rtti
                       -fno-threadsafe-statics -fno-stack-protector -U_FORTIFY_SOURCE)
# Without the C library, its symbols have no versions, so it also loads in a container with an older glibc. Before glibc
# 2.34, dlsym() is in libdl. Binding a symbol lazily would take kilobytes of the program's stack.
target_link_libraries(troupe_preload PRIVATE -s -nodefaultlibs -lgcc -Wl,-z,now -Wl,--no-as-needed -l:libdl.so.2)
