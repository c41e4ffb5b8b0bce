# The Python package.
if(NOT TROUPE_HAS_PYTHON OR TROUPE_SANITIZE STREQUAL "thread")  # The interpreter has no ThreadSanitizer.
  return()
endif()
troupe_test_program(python_peer SOURCES python/peer.cpp DEPENDS troupe_actors)
troupe_test_program(python_table_peer SOURCES python/table_peer.cpp DEPENDS troupe_actors)
troupe_script_tests(Python python ON_CLUSTER LABELS python NEEDS troupe_python TESTS Cpp Generated Library Table Utilities)
troupe_script_tests(Python python LABELS python NEEDS troupe_python TESTS Calls Concepts Deadlocks Defaults GeneratedLosses Programs Ray RemoteDriver Reservations Stalls WorkerPools)
if(NOT TROUPE_SANITIZE)  # Its pip and its sweeps would inherit the preloaded sanitizer.
  troupe_script_tests(Python python LABELS python jobs shipping sweep NEEDS troupe_python TIMEOUT ${chaos_limit} TESTS Inheritance Templates)
  troupe_script_tests(Python python LABELS python sweep NEEDS troupe_python TESTS Tune)
  troupe_script_tests(Python python LABELS python jobs sweep NEEDS troupe_python TESTS QueueRules)
endif()
troupe_script_tests(Python python LABELS python data NEEDS troupe_python TIMEOUT ${chaos_limit} TESTS Data)
troupe_test_needs(Python.Cpp python_peer)
troupe_test_needs(Python.Table python_table_peer)
troupe_test_needs(Serve.Applications troupe_python)
troupe_test_needs(Serve.Groups troupe_python)
if(TROUPE_SANITIZE)
  # The interpreter is not linked with the sanitizer, and does not free its memory when it exits.
  set(preload "")
  foreach(library libasan.so libstdc++.so)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${library} OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE)
    string(APPEND preload "${path} ")
  endforeach()
  set_property(TEST Python.Calls Python.Concepts Python.Cpp Python.Data Python.Deadlocks Python.Defaults Python.Generated Python.GeneratedLosses Python.Library Python.Programs Python.RemoteDriver
                    Python.Reservations Python.Stalls Python.Table Python.WorkerPools
                    Python.Ray Python.Utilities
               APPEND PROPERTY ENVIRONMENT "LD_PRELOAD=${preload}" ASAN_OPTIONS=detect_leaks=0 PYTHONMALLOC=malloc)
  # These tests preload it only in their replicas, so that the cluster's processes are still checked for leaks.
  set_property(TEST Serve.Applications Serve.Groups APPEND PROPERTY ENVIRONMENT "TROUPE_TEST_PRELOAD=${preload}")
else()
  troupe_test(Chaos.Python LABELS chaos python slow NEEDS troupe chaos_load troupe_python TIMEOUT ${chaos_limit} PROPERTIES RUN_SERIAL ON
              COMMAND ${troupe_SOURCE_DIR}/tools/chaos --python --kills 200 --seed 1 --bin ${troupe_BINARY_DIR}/bin)
  troupe_guide_test(StartPython start/python python troupe_python)
endif()
