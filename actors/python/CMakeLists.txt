# The Python package. A build has it in python/troupe, and pyproject.toml makes a wheel of it.
troupe_optional_part(TROUPE_PYTHON)
set(TROUPE_HAS_PYTHON OFF CACHE INTERNAL "")
if(NOT TROUPE_PYTHON OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
if(NOT Python_EXECUTABLE AND TROUPE_TOOLCHAIN)
  set(Python_EXECUTABLE ${TROUPE_TOOLCHAIN}/bin/python3)
elseif(NOT Python_EXECUTABLE AND EXISTS /usr/bin/python3)
  set(Python_EXECUTABLE /usr/bin/python3)  # The tests run in it.
endif()
set(components Interpreter Development.Module)
set(abi "")
if(TROUPE_TOOLCHAIN)
  list(APPEND components OPTIONAL_COMPONENTS Development.SABIModule)
  set(abi STABLE_ABI)  # nanobind ignores it before Python 3.12.
endif()
find_package(Python 3.10 QUIET COMPONENTS ${components})
if(Python_FOUND)
  # Debian 12 has no nanobind, so tools/lib/setup.sh installs it from PyPI.
  find_package(nanobind 3 CONFIG QUIET PATHS $ENV{XDG_CACHE_HOME}/troupe/nanobind/nanobind/cmake $ENV{HOME}/.cache/troupe/nanobind/nanobind/cmake)
endif()
if(NOT nanobind_FOUND)
  troupe_part_is_missing(TROUPE_PYTHON "the headers of Python 3.10 or later, or nanobind 3, were not found: install them, such as python3-dev, "
                         "and build with `pip install .` or tools/test")
  return()
endif()
set(TROUPE_HAS_PYTHON ON CACHE INTERNAL "")

set(package ${troupe_BINARY_DIR}/python/troupe)
file(GLOB sources CONFIGURE_DEPENDS native/*.cpp)
nanobind_add_module(troupe_python ${abi} NB_DOMAIN troupe NB_SUPPRESS_WARNINGS NOMINSIZE NOSTRIP PROTECT_STACK ${sources})
get_target_property(nanobind_library troupe_python LINK_LIBRARIES)
list(FILTER nanobind_library INCLUDE REGEX "^nanobind")
set_target_properties(${nanobind_library} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_link_libraries(troupe_python PRIVATE troupe_jobs troupe_actors fmt::fmt)
target_include_directories(troupe_python SYSTEM PRIVATE ${DLPACK_INCLUDE})
# Other extensions, such as PyTorch, have their own copies of the same libraries.
target_link_options(troupe_python PRIVATE LINKER:--exclude-libs,ALL)
if(TROUPE_TOOLCHAIN)
  # The process may already have an older C++ library, so the extension shares no C++ symbol with it.
  file(CONFIGURE OUTPUT exports.map CONTENT "{ global: PyInit__native; local: *; };\n")
  target_link_options(troupe_python PRIVATE -static-libstdc++ LINKER:--version-script=${CMAKE_CURRENT_BINARY_DIR}/exports.map)
endif()
set_target_properties(troupe_python PROPERTIES OUTPUT_NAME _native LIBRARY_OUTPUT_DIRECTORY ${package})
troupe_batch(troupe_python bindings LIGHT FILES native/bind_groups.cpp native/bind_jobs.cpp native/mailbox.cpp native/module.cpp native/session.cpp
             native/uploaded_directory.cpp)
troupe_batch(troupe_python cluster LIGHT FILES native/bind_cluster.cpp)
troupe_batch(troupe_python calls FILES native/*)
add_dependencies(troupe_python troupe)
add_library(troupe_python_headers INTERFACE)  # For tools/lint.
target_include_directories(troupe_python_headers SYSTEM INTERFACE ${Python_INCLUDE_DIRS} ${NB_DIR}/include ${DLPACK_INCLUDE})

file(MAKE_DIRECTORY ${package})
file(GLOB_RECURSE scripts CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/troupe troupe/*.py troupe/*.pyi troupe/py.typed)
foreach(script ${scripts})
  cmake_path(GET script PARENT_PATH directory)
  file(MAKE_DIRECTORY ${package}/${directory})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/troupe/${script} ${package}/${script} SYMBOLIC)
endforeach()
file(CREATE_LINK ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${package}/bin SYMBOLIC)

install(TARGETS troupe_python LIBRARY DESTINATION troupe COMPONENT wheel EXCLUDE_FROM_ALL)
install(PROGRAMS $<TARGET_FILE:troupe> DESTINATION troupe/bin COMPONENT wheel EXCLUDE_FROM_ALL)
