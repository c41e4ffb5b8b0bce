# Read by cpack. Adds package dependencies for the shared libraries that the troupe command links. CPack's own
# detection would also add the dependencies of the optional backends, including libtorch.
set(directory ${CPACK_PACKAGE_DIRECTORY}/_CPack_Packages/depends)
file(WRITE ${directory}/debian/control "")  # dpkg-shlibdeps requires this file
execute_process(COMMAND dpkg-shlibdeps -O ${CPACK_TROUPE_COMMAND} WORKING_DIRECTORY ${directory} OUTPUT_VARIABLE found
                ERROR_VARIABLE trouble)
if(NOT found MATCHES "shlibs:Depends=([^\n]+)")
  message(FATAL_ERROR "dpkg-shlibdeps found no dependencies for ${CPACK_TROUPE_COMMAND}; use tools/package\n${trouble}")
endif()
string(APPEND CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS ", ${CMAKE_MATCH_1}")
