# The libraries of the portable build, under the names that find_package() gives them in the other builds. An installation
# contains them, so that its users need no development packages. docs/design/packaging.md explains which are static.
set(TROUPE_PRIVATE_LIBDIR lib/troupe)
# What glibc 2.28 lacks.
include_directories(SYSTEM ${CMAKE_CURRENT_LIST_DIR}/include)
# From glibc 2.34 on, these are part of the C library, so the other builds need not name them.
string(APPEND CMAKE_CXX_STANDARD_LIBRARIES " -ldl -lpthread -lrt -lutil")

# The build directory and a plain installation have links where the packages have copies.
file(MAKE_DIRECTORY ${troupe_BINARY_DIR}/${TROUPE_PRIVATE_LIBDIR})
if(TROUPE_INSTALL)
  install(DIRECTORY ${troupe_BINARY_DIR}/${TROUPE_PRIVATE_LIBDIR} DESTINATION lib COMPONENT toolchain)
endif()
function(troupe_link_to_toolchain file)
  cmake_path(GET file FILENAME name)
  file(CREATE_LINK ${TROUPE_TOOLCHAIN}/${file} ${troupe_BINARY_DIR}/${TROUPE_PRIVATE_LIBDIR}/${name} SYMBOLIC)
endfunction()

# troupe_bundled_library(NAME [ALIAS NAME] FILES FILE… [DEPENDS LIBRARY…]): the target troupe_bundled_NAME.
function(troupe_bundled_library name)
  cmake_parse_arguments(ARG "" ALIAS "FILES;DEPENDS" ${ARGN})
  set(target troupe_bundled_${name})
  add_library(${target} INTERFACE)
  target_include_directories(${target} SYSTEM INTERFACE $<BUILD_INTERFACE:${TROUPE_TOOLCHAIN}/include>)
  foreach(file ${ARG_FILES})
    target_link_libraries(${target} INTERFACE $<BUILD_INTERFACE:${TROUPE_TOOLCHAIN}/lib/${file}>
                          $<INSTALL_INTERFACE:$<INSTALL_PREFIX>/${TROUPE_PRIVATE_LIBDIR}/${file}>)
    troupe_link_to_toolchain(lib/${file})
  endforeach()
  target_link_libraries(${target} INTERFACE ${ARG_DEPENDS})
  set_property(GLOBAL APPEND PROPERTY TROUPE_BUNDLED_TARGETS ${target})
  if(ARG_ALIAS)
    add_library(${ARG_ALIAS} ALIAS ${target})
  endif()
endfunction()

troupe_bundled_library(capnp ALIAS PkgConfig::CAPNP FILES libcapnp-rpc.a libcapnp.a libkj-async.a libkj.a DEPENDS Threads::Threads rt)
pkg_check_modules(CAPNP REQUIRED capnp-rpc)
troupe_bundled_library(crypto ALIAS OpenSSL::Crypto FILES libcrypto.a DEPENDS Threads::Threads dl)
troupe_bundled_library(ssl ALIAS OpenSSL::SSL FILES libssl.a libcrypto.a DEPENDS troupe_bundled_crypto)
# The system's libcurl must keep using the system's OpenSSL.
target_link_options(troupe_bundled_crypto INTERFACE LINKER:--exclude-libs,libssl.a:libcrypto.a)
troupe_bundled_library(zlib ALIAS ZLIB::ZLIB FILES libz.a)
troupe_bundled_library(tbb ALIAS TBB::tbb FILES libtbb.so)
troupe_bundled_library(yaml FILES libyaml.a)
troupe_bundled_library(dw FILES libdw.so libelf.so)
troupe_bundled_library(zstd FILES libzstd.so)
troupe_bundled_library(simdjson FILES libsimdjson.so)
troupe_bundled_library(pcre2 FILES libpcre2-8.so)
troupe_bundled_library(utf8proc FILES libutf8proc.so)
troupe_bundled_library(pugixml FILES libpugixml.so)
foreach(name yaml dw zstd simdjson pcre2 utf8proc pugixml)
  string(TOUPPER ${name} upper)
  set(${upper}_LIBRARY troupe_bundled_${name})
endforeach()

configure_file(${CMAKE_CURRENT_LIST_DIR}/fmt.cpp.in fmt.cpp COPYONLY)
add_library(troupe_bundled_fmt STATIC ${CMAKE_CURRENT_BINARY_DIR}/fmt.cpp)
target_include_directories(troupe_bundled_fmt SYSTEM PUBLIC $<BUILD_INTERFACE:${TROUPE_TOOLCHAIN}/include>)
add_library(fmt::fmt ALIAS troupe_bundled_fmt)
set_property(GLOBAL APPEND PROPERTY TROUPE_BUNDLED_TARGETS troupe_bundled_fmt)
troupe_bundled_library(spdlog ALIAS spdlog::spdlog DEPENDS troupe_bundled_fmt)  # Its headers contain all of it.
target_compile_definitions(troupe_bundled_spdlog INTERFACE SPDLOG_FMT_EXTERNAL)

troupe_link_to_toolchain(bin/valkey-server)

add_executable(troupe-launcher EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/launcher.cpp)
target_compile_definitions(troupe-launcher PRIVATE TROUPE_VERSION="${troupe_VERSION}")
