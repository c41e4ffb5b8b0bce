cmake_minimum_required(VERSION 4.4)
project(mine CXX)
find_package(Troupe 0.1 REQUIRED)
add_executable(app main.cpp)
target_link_libraries(app PRIVATE troupe::troupe)

# The libraries are built as C++23, and a program may use the next standard with any of the headers.
get_target_property(directories troupe::troupe INTERFACE_INCLUDE_DIRECTORIES)
list(GET directories 0 directory)
file(GLOB headers ${directory}/troupe/*.h)
list(FILTER headers EXCLUDE REGEX "/torch[^/]*$")
list(TRANSFORM headers REPLACE ".+" "#include \"\\0\"\n")
# This one includes Cap'n Proto, which needs the installed kj/string.h on Debian 12.
file(WRITE ${CMAKE_BINARY_DIR}/headers.cpp ${headers} "#include <core/control/rpc.h>\n")
add_library(newer_standard OBJECT ${CMAKE_BINARY_DIR}/headers.cpp)
target_compile_features(newer_standard PRIVATE cxx_std_26)
target_link_libraries(newer_standard PRIVATE troupe::troupe)
