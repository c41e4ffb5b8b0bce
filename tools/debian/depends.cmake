# Read by cpack: the packages of the libraries that the command is linked with. CPack's own search would add those of
# the backends, libtorch among them.
set(folder ${CPACK_PACKAGE_DIRECTORY}/_CPack_Packages/depends)
file(WRITE ${folder}/debian/control "")  # dpkg-shlibdeps wants one
execute_process(COMMAND dpkg-shlibdeps -O ${CPACK_TROUPE_COMMAND} WORKING_DIRECTORY ${folder} OUTPUT_VARIABLE found
                ERROR_VARIABLE trouble)
if(NOT found MATCHES "shlibs:Depends=([^\n]+)")
  message(FATAL_ERROR "dpkg-shlibdeps does not tell what ${CPACK_TROUPE_COMMAND} needs; use tools/package\n${trouble}")
endif()
string(APPEND CPACK_DEBIAN_TROUPE_PACKAGE_DEPENDS ", ${CMAKE_MATCH_1}")
