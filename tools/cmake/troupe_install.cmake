# `cmake --install`: the command, the libraries, the headers that <troupe/troupe.h> needs, and what find_package(Troupe)
# reads. All headers lie in one folder of their own, since some have names like core/base/error.h.
include(CMakePackageConfigHelpers)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME library)
set(folder ${CMAKE_INSTALL_LIBDIR}/cmake/Troupe)
install(TARGETS troupe RUNTIME COMPONENT command)
install(FILES ${CMAKE_CURRENT_LIST_DIR}/chart.js.LICENSE DESTINATION share/doc/troupe COMPONENT command)
install(TARGETS troupe_protocol troupe_core troupe_runtime troupe_actors troupe_observation troupe_settings troupe_sweep troupe_serve troupe_train troupe_data troupe_finetune
        troupe_jobs troupe_workflow EXPORT TroupeTargets ARCHIVE)
if(TROUPE_TOOLCHAIN)
  # tools/portable/assemble.py adds the libraries that these targets name.
  get_property(bundled GLOBAL PROPERTY TROUPE_BUNDLED_TARGETS)
  install(TARGETS ${bundled} EXPORT TroupeTargets ARCHIVE)
  foreach(directory asio capnp cereal dlpack kj nlohmann)
    install(DIRECTORY ${TROUPE_TOOLCHAIN}/include/${directory} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe)
  endforeach()
  install(FILES ${ASIO_INCLUDE}/asio.hpp ${XXHASH_INCLUDE}/xxhash.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe)
endif()
if(TROUPE_CAPNP_OVERRIDES)
  install(DIRECTORY ${TROUPE_CAPNP_OVERRIDES}/kj DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe)
endif()
install(EXPORT TroupeTargets NAMESPACE troupe:: DESTINATION ${folder})
foreach(layer core runtime)
  install(DIRECTORY ${troupe_SOURCE_DIR}/${layer} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe FILES_MATCHING
          PATTERN "*.h" PATTERN cuda EXCLUDE)
endforeach()
install(DIRECTORY ${troupe_SOURCE_DIR}/actors/troupe DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe)
install(DIRECTORY ${troupe_BINARY_DIR}/core/protocol DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe/core FILES_MATCHING
        PATTERN "*.capnp.h")
install(FILES ${PFR_INCLUDE}/boost/pfr.hpp DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe/boost)
install(DIRECTORY ${PFR_INCLUDE}/boost/pfr DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe/boost)
install(DIRECTORY ${troupe_SOURCE_DIR}/actors/torch/troupe DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/troupe)
install(FILES ${CMAKE_CURRENT_LIST_DIR}/TroupeCompiler.cmake ${CMAKE_CURRENT_LIST_DIR}/TroupeTorch.cmake DESTINATION ${folder})

set(TROUPE_IS_SELF_CONTAINED OFF)
if(TROUPE_TOOLCHAIN)
  set(TROUPE_IS_SELF_CONTAINED ON)
endif()
configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/TroupeConfig.cmake.in ${troupe_BINARY_DIR}/TroupeConfig.cmake
                              INSTALL_DESTINATION ${folder})
# A project that asks for an earlier release, such as 0.1, accepts this one.
write_basic_package_version_file(${troupe_BINARY_DIR}/TroupeConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${troupe_BINARY_DIR}/TroupeConfig.cmake ${troupe_BINARY_DIR}/TroupeConfigVersion.cmake
        DESTINATION ${folder})
