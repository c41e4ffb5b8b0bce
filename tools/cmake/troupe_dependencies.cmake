# The libraries come from the distribution (tools/lib/packages), or in the portable build from conda-forge (tools/portable).
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
if(TROUPE_TOOLCHAIN)
  include(${troupe_SOURCE_DIR}/tools/portable/libraries.cmake)
else()
  find_package(OpenSSL REQUIRED COMPONENTS Crypto SSL)
  find_package(fmt REQUIRED)
  find_package(spdlog REQUIRED)
  find_package(TBB REQUIRED)
  find_package(ZLIB REQUIRED)
  # Not find_package(CapnProto): Debian's configuration asks for a libatomic that g++ does not need here.
  pkg_check_modules(CAPNP REQUIRED IMPORTED_TARGET capnp-rpc)
  if(CAPNP_VERSION VERSION_LESS 1.0.1)  # include/kj/string.h gives the reason.
    set(TROUPE_CAPNP_OVERRIDES ${CMAKE_CURRENT_LIST_DIR}/include)
    target_include_directories(PkgConfig::CAPNP BEFORE INTERFACE ${TROUPE_CAPNP_OVERRIDES})
  endif()
  set(DW_LIBRARY dw elf)
  find_library(YAML_LIBRARY yaml REQUIRED)
  find_library(ZSTD_LIBRARY zstd REQUIRED)
  find_library(SIMDJSON_LIBRARY simdjson REQUIRED)
  find_library(PCRE2_LIBRARY pcre2-8 REQUIRED)
  find_library(UTF8PROC_LIBRARY utf8proc REQUIRED)
  find_library(PUGIXML_LIBRARY pugixml REQUIRED)
endif()
find_program(CAPNP_COMPILER capnp REQUIRED)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
find_path(ASIO_INCLUDE asio.hpp REQUIRED)
find_path(CEREAL_INCLUDE cereal/cereal.hpp REQUIRED)
# Debian 12's usual Boost is too old for it; tools/lib/setup.sh puts a newer one where it harms nobody.
if(PFR_INCLUDE AND NOT EXISTS ${PFR_INCLUDE}/boost/pfr.hpp)
  unset(PFR_INCLUDE CACHE)  # removed since
endif()
find_path(PFR_INCLUDE boost/pfr.hpp PATHS $ENV{XDG_CACHE_HOME}/troupe/boost/usr/include
          $ENV{HOME}/.cache/troupe/boost/usr/include REQUIRED)
find_path(XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(DLPACK_INCLUDE dlpack/dlpack.h REQUIRED)
find_path(CLI11_INCLUDE CLI/CLI.hpp REQUIRED)
find_path(NLOHMANN_INCLUDE nlohmann/json.hpp REQUIRED)
find_path(EIGEN_INCLUDE Eigen/Core PATH_SUFFIXES eigen3 REQUIRED)
find_path(YAML_INCLUDE yaml.h REQUIRED)
find_path(ZSTD_INCLUDE zstd.h REQUIRED)
find_path(ARCHIVE_INCLUDE archive.h REQUIRED)  # The library is loaded when it is needed.
find_path(SIMDJSON_INCLUDE simdjson.h REQUIRED)
find_path(PCRE2_INCLUDE pcre2.h REQUIRED)
find_path(UTF8PROC_INCLUDE utf8proc.h REQUIRED)
find_path(PUGIXML_INCLUDE pugixml.hpp REQUIRED)
set(TROUPE_PUBLIC_INCLUDES ${ASIO_INCLUDE} ${CEREAL_INCLUDE} ${XXHASH_INCLUDE})
if(TROUPE_TOOLCHAIN)  # Its installation has copies of these headers.
  list(TRANSFORM TROUPE_PUBLIC_INCLUDES REPLACE ".+" "$<BUILD_INTERFACE:\\0>")
endif()

# Chart.js, for the dashboard and the sweep report. The browser build is chart.min.js in version 3 and chart.umd.* in 4.
find_file(CHART_JS NAMES chart.umd.min.js chart.umd.js chart.min.js NO_DEFAULT_PATH
          PATHS /usr/share/javascript/chart.js ${TROUPE_TOOLCHAIN}/share/javascript/chart.js)
if(NOT EXISTS "${CHART_JS}")
  message(FATAL_ERROR "Chart.js was not found (${CHART_JS}): install libjs-chart.js, or set CHART_JS to the UMD build of "
          "Chart.js 3.9 or 4")
endif()
include(${CMAKE_CURRENT_LIST_DIR}/troupe_chart_library.cmake)

include(${CMAKE_CURRENT_LIST_DIR}/troupe_cuda.cmake)

# libtorch, for <troupe/torch.h> and examples/conv. Everything else builds without it.
troupe_optional_part(TROUPE_TORCH)
set(TROUPE_HAS_TORCH OFF)
include(${CMAKE_CURRENT_LIST_DIR}/TroupeTorch.cmake)
if(TROUPE_TORCH AND (PROJECT_IS_TOP_LEVEL OR TROUPE_EXAMPLES OR TROUPE_TESTS))
  troupe_find_libtorch()
  if(TROUPE_TORCH_LIBRARIES)
    set(TROUPE_HAS_TORCH ON)
  else()
    troupe_part_is_missing(TROUPE_TORCH "libtorch was not found (headers: ${TORCH_INCLUDE}): install libtorch-dev and "
                           "libopenblas0-pthread, set TROUPE_TORCH_DIR")
  endif()
endif()
message(STATUS "libtorch: ${TROUPE_HAS_TORCH}")
