# Read by cpack. Adds package dependencies for the shared libraries that the troupe command links. CPack's own
# detection would also add the dependencies of the optional backends, including libtorch.
set(directory ${CPACK_PACKAGE_DIRECTORY}/_CPack_Packages/depends)
file(WRITE ${directory}/debian/control "")  # dpkg-shlibdeps requires this file
# Debian's libraries come first, because this machine may prefer the C++ library of another compiler.
execute_process(COMMAND dpkg-architecture --query DEB_BUILD_MULTIARCH OUTPUT_VARIABLE architecture
                OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
execute_process(COMMAND env LC_ALL=C dpkg-shlibdeps -l/usr/lib/${architecture} -O ${CPACK_TROUPE_COMMAND}
                WORKING_DIRECTORY ${directory} OUTPUT_VARIABLE found ERROR_VARIABLE trouble)
# dpkg-shlibdeps only warns about such symbols, but the installed command would not start.
if(trouble MATCHES "found in none of the libraries" AND NOT CPACK_TROUPE_IGNORE_MISSING_SYMBOLS)
  message(FATAL_ERROR "${CPACK_TROUPE_COMMAND} needs symbols that Debian's libraries lack; use tools/package, which builds "
          "with Debian's compiler\n${trouble}")
endif()
if(NOT found MATCHES "shlibs:Depends=([^\n]+)")
  message(FATAL_ERROR "dpkg-shlibdeps found no dependencies for ${CPACK_TROUPE_COMMAND}; use tools/package\n${trouble}")
endif()
string(APPEND CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS ", ${CMAKE_MATCH_1}")
