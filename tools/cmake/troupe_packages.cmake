# The Debian packages `troupe` and `libtroupe-dev`, by CPack. tools/package makes them; tools/debian has their files.
set(debian ${troupe_SOURCE_DIR}/tools/debian)

# These name /usr and /etc, so a plain `cmake --install` leaves them out.
set(system COMPONENT system EXCLUDE_FROM_ALL)
install(FILES ${debian}/troupe-head.service ${debian}/troupe-node.service ${debian}/troupe-jobs.service
        DESTINATION lib/systemd/system ${system})
install(FILES ${debian}/default DESTINATION /etc/default RENAME troupe ${system})
install(DIRECTORY ${troupe_SOURCE_DIR}/docs/ DESTINATION share/doc/troupe ${system} FILES_MATCHING PATTERN "*.md"
        PATTERN "*.png" PATTERN "*.svg" PATTERN "*.json" PATTERN "*.yml" PATTERN snippets EXCLUDE)
install(CODE "execute_process(COMMAND /usr/bin/python3 -B -m manual.site \"$<TARGET_FILE:troupe>\"
                              \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share/doc/troupe/html\"
                              WORKING_DIRECTORY \"${troupe_SOURCE_DIR}/tools/lib\" COMMAND_ERROR_IS_FATAL ANY)" ${system})
install(CODE "execute_process(COMMAND \"${debian}/describe\" \"$<TARGET_FILE:troupe>\"
                              \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/share\" COMMAND_ERROR_IS_FATAL ANY)" ${system})

set(CPACK_GENERATOR DEB)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PACKAGE_DIRECTORY ${troupe_BINARY_DIR}/packages)
set(CPACK_PACKAGE_CONTACT "Troupe maintainers <maintainers@troupe.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "distributed actors in C++")
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ
    WORLD_EXECUTE)
set(CPACK_PROJECT_CONFIG_FILE ${debian}/depends.cmake)
set(CPACK_PRE_BUILD_SCRIPTS ${debian}/strip.cmake)
set(CPACK_TROUPE_COMMAND ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/troupe)
set(CPACK_COMPONENTS_ALL command backends system library)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE zstd)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
# They fit the libraries of the release that they were built on.
cmake_host_system_information(RESULT distribution QUERY DISTRIB_INFO)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1+${distribution_ID}${distribution_VERSION_ID})

foreach(component COMMAND BACKENDS SYSTEM)
  set(CPACK_COMPONENT_${component}_GROUP troupe)
endforeach()
set(CPACK_DEBIAN_TROUPE_PACKAGE_NAME troupe)
set(CPACK_DEBIAN_TROUPE_PACKAGE_SECTION net)
set(CPACK_DEBIAN_TROUPE_DESCRIPTION "The command-line tool that starts and manages a cluster, with systemd\nservices for the head and nodes.")
# libcurl and libarchive are opened when they are needed; depends.cmake adds what is linked.
set(CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS "redis-server, passwd, libcurl4t64 | libcurl4, libarchive13t64 | libarchive13")
set(CPACK_DEBIAN_TROUPE_PACKAGE_RECOMMENDS "ca-certificates, python3, python3-numpy")
set(CPACK_DEBIAN_TROUPE_PACKAGE_SUGGESTS "bash-completion, libgrpc++1.51t64 | libgrpc++1.51, libtroupe-dev, python3-torch, python3-onnxruntime")
set(CPACK_DEBIAN_TROUPE_PACKAGE_CONTROL_EXTRA ${debian}/conffiles ${debian}/postinst ${debian}/prerm ${debian}/postrm)

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libtroupe-dev)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "Headers and static libraries, for find_package(Troupe) of CMake.")
# What the headers include, TroupeConfig.cmake looks for, and the static libraries are linked with.
string(JOIN ", " CPACK_DEBIAN_LIBRARY_PACKAGE_DEPENDS "troupe (= ${troupe_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE})" pkgconf
       libasio-dev libcapnp-dev libcereal-dev libdw-dev libelf-dev libfmt-dev libpcre2-dev libsimdjson-dev libspdlog-dev libssl-dev
       libtbb-dev libutf8proc-dev libxxhash-dev libyaml-dev libzstd-dev nlohmann-json3-dev zlib1g-dev)
if(TROUPE_HAS_GLOO)
  string(APPEND CPACK_DEBIAN_LIBRARY_PACKAGE_DEPENDS ", libgloo-dev")
endif()
set(CPACK_DEBIAN_LIBRARY_PACKAGE_RECOMMENDS "g++, cmake, make")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SUGGESTS "libdlpack-dev, libtorch-dev")
include(CPack)
