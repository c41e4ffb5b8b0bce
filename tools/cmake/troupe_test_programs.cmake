# The programs of the tests and of the documentation. Most take much longer to compile than to run, so they are not
# optimized, and share precompiled headers.
set(TROUPE_TEST_OPTIONS "")
set(TROUPE_BUSY_TEST_OPTIONS "")  # Added for the test code that computes enough to repay optimization.
set(TROUPE_GTEST_OPTIONS "")      # Added for the GoogleTest programs.
if(TROUPE_SANITIZE)
  # With this parameter, the same checks become function calls.
  set(TROUPE_TEST_OPTIONS -Og --param=asan-instrumentation-with-call-threshold=0)
elseif(CMAKE_BUILD_TYPE MATCHES "Rel")
  set(TROUPE_TEST_OPTIONS -O0)
  set(TROUPE_BUSY_TEST_OPTIONS -O1)
  set(TROUPE_GTEST_OPTIONS ${TROUPE_LIGHT_OPTIONS})
endif()

troupe_precompiled_header(precompiled_actors PROGRAMS HEADERS <troupe/troupe.h> DEPENDS troupe_actors
                          OPTIONS ${TROUPE_TEST_OPTIONS})
if(TROUPE_HAS_TORCH)
  troupe_precompiled_header(precompiled_torch PROGRAMS HEADERS <torch/torch.h> DEPENDS troupe_torch
                            OPTIONS ${TROUPE_TEST_OPTIONS})
endif()

# troupe_test_program(NAME SOURCES FILE… DEPENDS LIBRARY…)
function(troupe_test_program name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS})
  target_compile_options(${name} PRIVATE ${TROUPE_TEST_OPTIONS})
  if(troupe_torch IN_LIST ARG_DEPENDS)
    troupe_use_precompiled(precompiled_torch ${name})
  elseif(GTest::gtest IN_LIST ARG_DEPENDS)
    troupe_use_precompiled(precompiled_gtest ${name})
    target_compile_options(${name} PRIVATE ${TROUPE_GTEST_OPTIONS})
  elseif(NOT troupe_core IN_LIST ARG_DEPENDS)
    troupe_use_precompiled(precompiled_actors ${name})
  endif()
endfunction()
