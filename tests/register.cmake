# Registers tests with ctest. For tools/test, it also records the labels of each test and the targets that it runs.
#
# The first label of a test is its component; tools/lib/checks/components.py maps files to components. The quick tier has
# the GoogleTest suites without EXTENDED, and the tests that quick_tier.cmake lists. Every other test gets the label
# `extended` and runs in CI, unless it has the label `slow`, which only `tools/test --all` runs.
include(GoogleTest)
include(quick_tier.cmake)

# tools/test runs each test under this program.
add_executable(cpu_meter support/cpu_meter.cpp)
target_compile_options(cpu_meter PRIVATE -fno-sanitize=all)
target_link_options(cpu_meter PRIVATE -fno-sanitize=all LINKER:--as-needed)

# The factor of all time limits. Sanitizers make everything several times slower.
set(slowdown 1)
if(TROUPE_SANITIZE)
  set(slowdown 5)
endif()
# After this many seconds, a test counts as hung.
math(EXPR short_limit "120 * ${slowdown}")
math(EXPR long_limit "300 * ${slowdown}")
math(EXPR chaos_limit "600 * ${slowdown}")

# Every test finds Debian's Python first, which has the packages that tools/test installs. The wrapper of a version
# manager such as pyenv would also cost more than most of the scripts that the tests start.
set(test_python /usr/bin/python3)
if(TROUPE_TOOLCHAIN)
  set(test_python ${TROUPE_TOOLCHAIN}/bin/python3)
endif()
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/python)
foreach(name python python3)
  file(CREATE_LINK ${test_python} ${CMAKE_CURRENT_BINARY_DIR}/python/${name} SYMBOLIC)
endforeach()
set(with_python ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${CMAKE_CURRENT_BINARY_DIR}/python)

troupe_precompiled_header(precompiled_gtest PROGRAMS DEPENDS troupe_core GTest::gtest GTest::gmock
  HEADERS <asio/io_context.hpp> <capnp/rpc-twoparty.h> <cereal/cereal.hpp> <tools/cmake/precompiled_fmt.h> <gmock/gmock.h>
          <gtest/gtest.h> <kj/async-io.h>
  OPTIONS ${TROUPE_TEST_OPTIONS} ${TROUPE_GTEST_OPTIONS})

# troupe_test(NAME LABELS LABEL… [NEEDS TARGET…] [TIMEOUT SECONDS] [PROPERTIES NAME VALUE…] COMMAND WORD…)
#
# Exit status 77 means that the test was skipped.
function(troupe_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "LABELS;NEEDS;PROPERTIES;COMMAND" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT ${long_limit})
  endif()
  if(NOT name IN_LIST quick_tests AND NOT "slow" IN_LIST ARG_LABELS)
    list(APPEND ARG_LABELS extended)
  endif()
  add_test(NAME ${name} COMMAND ${ARG_COMMAND})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "${ARG_LABELS}" SKIP_RETURN_CODE 77
                       ENVIRONMENT "TROUPE_SANITIZE=${TROUPE_SANITIZE};TROUPE_TEST_SLOWDOWN=${slowdown};PYTHONDONTWRITEBYTECODE=1"
                       ${with_python} ${ARG_PROPERTIES})
  set_property(GLOBAL APPEND PROPERTY troupe_tests ${name})
  set_property(GLOBAL PROPERTY troupe_name_${name} ${name})
  set_property(GLOBAL PROPERTY troupe_labels_${name} ${ARG_LABELS})
  troupe_test_needs(${name} ${ARG_NEEDS})
endfunction()

# troupe_test_needs(NAME TARGET…): adds targets that the test runs.
function(troupe_test_needs name)
  set_property(GLOBAL APPEND PROPERTY troupe_needs_${name} ${ARGN})
endfunction()

# troupe_script_tests(SUITE DIRECTORY [ON_CLUSTER] TESTS NAME… ARGUMENTS_OF_TROUPE_TEST…)
#
# Registers SUITE.NAME for each NAME. The test NodeLoss is the script DIRECTORY/node_loss_test.py. The scripts find this
# build's programs in the PATH. With ON_CLUSTER, each runs on a temporary cluster of its own.
function(troupe_script_tests suite directory)
  cmake_parse_arguments(ARG "ON_CLUSTER" "TIMEOUT" "TESTS;LABELS;NEEDS" ${ARGN})
  foreach(test ${ARG_TESTS})
    string(REGEX REPLACE "(.)([A-Z])" "\\1_\\2" script ${test})
    string(TOLOWER ${directory}/${script}_test.py script)
    if(ARG_ON_CLUSTER)
      set(runner ${python_on_cluster})
    else()
      set(runner ${python_with_programs})
    endif()
    troupe_test(${suite}.${test} LABELS ${ARG_LABELS} NEEDS troupe ${ARG_NEEDS} TIMEOUT ${ARG_TIMEOUT}
                COMMAND ${runner} ${troupe_SOURCE_DIR}/tests/${script})
  endforeach()
endfunction()
set(with_programs ${CMAKE_COMMAND} -E env --modify PATH=path_list_prepend:${troupe_BINARY_DIR}/bin)
set(python_with_programs ${test_python} -B ${troupe_SOURCE_DIR}/tests/run --bin ${troupe_BINARY_DIR}/bin)
set(python_on_cluster ${python_with_programs} --cluster)

# troupe_gtest_program(TARGET FILES GLOB… [DEPENDS LIBRARY…])
function(troupe_gtest_program target)
  cmake_parse_arguments(ARG "" "" "FILES;DEPENDS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${ARG_FILES})
  troupe_test_program(${target} SOURCES ${sources} DEPENDS ${ARG_DEPENDS} GTest::gtest GTest::gmock GTest::gtest_main)
endfunction()

# troupe_gtests(TARGET LABEL [EXTENDED] [PREFIX TEXT] [FILTER GTEST_FILTER] [NEEDS TARGET…] [TIMEOUT SECONDS]
#               [PROPERTIES NAME VALUE…])
#
# Registers each test of a GoogleTest program. With EXTENDED, the quick tier leaves them out.
function(troupe_gtests target label)
  cmake_parse_arguments(ARG "EXTENDED" "PREFIX;FILTER;TIMEOUT" "NEEDS;PROPERTIES" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT ${short_limit})
  endif()
  if(NOT ARG_FILTER)
    set(ARG_FILTER *)
  endif()
  gtest_discover_tests(${target} DISCOVERY_TIMEOUT 60 TEST_PREFIX ${ARG_PREFIX} TEST_FILTER ${ARG_FILTER}
                       PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS ${label} ${with_python} ${ARG_PROPERTIES})
  if(ARG_EXTENDED)
    list(APPEND label extended)
  endif()
  string(MD5 key "${target} ${ARG_PREFIX} ${ARG_FILTER}")
  set_property(GLOBAL APPEND PROPERTY troupe_tests ${key})
  set_property(GLOBAL PROPERTY troupe_name_${key} "${ARG_PREFIX}")
  set_property(GLOBAL PROPERTY troupe_labels_${key} ${label})
  set_property(GLOBAL PROPERTY troupe_filter_${key} ${ARG_FILTER})
  troupe_test_needs(${key} ${target} ${ARG_NEEDS})
endfunction()

# Appends to the list in VARIABLE the targets that its targets name in add_dependencies(), and their object libraries.
function(troupe_add_run_dependencies variable test)
  set(targets "")
  foreach(target ${${variable}})
    if(NOT TARGET ${target})
      message(FATAL_ERROR "The test ${test} needs ${target}, which is not a target")
    endif()
    get_property(added TARGET ${target} PROPERTY MANUALLY_ADDED_DEPENDENCIES)
    list(FILTER added EXCLUDE REGEX "precompiled")
    troupe_add_run_dependencies(added ${test})
    get_property(libraries TARGET ${target} PROPERTY LINK_LIBRARIES)
    foreach(library ${libraries})
      if(TARGET ${library})
        get_property(type TARGET ${library} PROPERTY TYPE)
        if(type STREQUAL OBJECT_LIBRARY)
          list(APPEND added ${library})
        endif()
      endif()
    endforeach()
    list(APPEND targets ${target} ${added})
  endforeach()
  list(REMOVE_DUPLICATES targets)
  set(${variable} "${targets}" PARENT_SCOPE)
endfunction()

# Writes tests.tsv, whose columns are the name, the labels, the targets and the GoogleTest filter. In a line with a filter,
# the name is the prefix of the tests, and the first target is their program.
function(troupe_write_test_list)
  set(text "")
  get_property(keys GLOBAL PROPERTY troupe_tests)
  foreach(key ${keys})
    foreach(column name labels needs filter)
      get_property(${column} GLOBAL PROPERTY troupe_${column}_${key})
    endforeach()
    troupe_add_run_dependencies(needs ${key})
    string(APPEND text "${name}\t${labels}\t${needs}\t${filter}\n")
  endforeach()
  file(WRITE ${troupe_BINARY_DIR}/tests.tsv "${text}")
endfunction()
