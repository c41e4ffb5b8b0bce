# Precompiled headers. Each is built once and shared by many targets. They name headers in angle brackets, because a
# path of this clone would keep other clones from finding the results in ccache.

# troupe_precompiled_header(NAME [PROGRAMS] HEADERS HEADER… [DEPENDS TARGET…] [OPTIONS FLAG…])
#
# Defines a set of headers for libraries, or with PROGRAMS for executables. The targets that use the set also
# get the macros that DEPENDS defines, because g++ would otherwise ignore it.
function(troupe_precompiled_header name)
  cmake_parse_arguments(ARG "PROGRAMS" "" "HEADERS;DEPENDS;OPTIONS" ${ARGN})
  set(source ${troupe_BINARY_DIR}/precompiled/${name}.cpp)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${source})
  target_precompile_headers(${name} PRIVATE <algorithm> <array> <atomic> <chrono> <cmath> <condition_variable> <deque>
                            <filesystem> <fstream> <functional> <map> <memory> <mutex> <optional> <set> <span> <sstream>
                            <string> <thread> <unordered_map> <variant> <vector> ${ARG_HEADERS})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS})
  target_compile_options(${name} PRIVATE ${ARG_OPTIONS})
  if(ARG_PROGRAMS)
    set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${name} PRIVATE ${CMAKE_CXX_COMPILE_OPTIONS_PIE})
  endif()
endfunction()

# troupe_use_precompiled(NAME TARGET…)
function(troupe_use_precompiled name)
  foreach(target ${ARGN})
    target_precompile_headers(${target} REUSE_FROM ${name})
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:${name},COMPILE_DEFINITIONS>)
  endforeach()
endfunction()

set(TROUPE_ASIO_DEFINITIONS ASIO_STANDALONE ASIO_NO_DEPRECATED
    # Otherwise Asio chooses its allocator by which standard headers came before it, differently in each file.
    ASIO_DISABLE_STD_ALIGNED_ALLOC)

# The headers of the product. nlohmann/json costs half a second in each unit even when it is precompiled, so only the
# libraries that read JSON everywhere get it.
set(headers <asio/io_context.hpp> <asio/post.hpp> <asio/steady_timer.hpp> <capnp/rpc-twoparty.h> <cereal/cereal.hpp>
            <tools/cmake/precompiled_fmt.h> <fmt/ranges.h> <kj/async-io.h>)
troupe_precompiled_header(troupe_precompiled HEADERS ${headers})
troupe_precompiled_header(troupe_precompiled_json HEADERS ${headers} <core/codec/json_instances.h>)
foreach(name troupe_precompiled troupe_precompiled_json)
  target_link_libraries(${name} PRIVATE PkgConfig::CAPNP fmt::fmt)
  target_compile_definitions(${name} PRIVATE ${TROUPE_ASIO_DEFINITIONS})
  target_include_directories(${name} PRIVATE ${troupe_SOURCE_DIR})
  target_include_directories(${name} SYSTEM PRIVATE ${ASIO_INCLUDE} ${CEREAL_INCLUDE} ${NLOHMANN_INCLUDE})
endforeach()
