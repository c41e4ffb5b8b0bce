# Tests with real processes. They find the built programs through kProgramsFolder.
troupe_gtest_program(test_integration_gcs FILES integration/gcs/*.cpp DEPENDS troupe_gcs)
troupe_batch(test_integration_gcs all FILES *)
troupe_gtests(test_integration_gcs integration EXTENDED)

file(GLOB probe_sources CONFIGURE_DEPENDS integration/probe/*.cpp)
troupe_test_program(probe SOURCES ${probe_sources} DEPENDS troupe_actors)
troupe_batch(probe store FILES */store.cpp */threads_and_destructors.cpp)
troupe_batch(probe other FILES *)
troupe_test_program(edge_cases SOURCES integration/edge_cases/main.cpp integration/edge_cases/edge_cases.cpp DEPENDS troupe_actors)
# Two builds of one service.
foreach(build 1 2)
  troupe_test_program(ledger_${build} SOURCES integration/ledger/main.cpp DEPENDS troupe_actors)
  target_compile_definitions(ledger_${build} PRIVATE BUILD=${build})
endforeach()
add_library(slow_sync MODULE integration/slow_sync/slow_sync.cpp)
target_compile_options(slow_sync PRIVATE -fno-sanitize=all)  # redis-server has no sanitizer.
target_link_options(slow_sync PRIVATE -fno-sanitize=all)

troupe_gtest_program(test_integration_cluster FILES integration/cluster/*.cpp)
troupe_batch(test_integration_cluster all FILES * EXCEPT */devices_test.cpp)
troupe_paths(test_integration_cluster "kProgramsFolder=${troupe_BINARY_DIR}/bin" "kSlowSyncLibrary=$<TARGET_FILE:slow_sync>"
             "kSlowdown=${slowdown}")
add_dependencies(test_integration_cluster slow_sync troupe probe hello)
add_subdirectory(integration/behavior)
set(cluster_programs behavior digits edge_cases forked forked_openmp halo_exchange ledger_1 ledger_2 monte_carlo order plugin plugin_host
    publish_subscribe shared_types_1 shared_types_2 sweep_digits tree_reduction troupe-bench warehouse word_count)
set(quick Cases/Functions.* Cases/InProcess.* Cases/Probe.* Durable/Probe.* Gangs.* Hello.* Output.* Restart.* Supervision.*)
list(JOIN quick : quick)
troupe_gtests(test_integration_cluster integration FILTER ${quick}-Cases/Probe.*/all_cores TIMEOUT ${long_limit})
troupe_gtests(test_integration_cluster integration EXTENDED FILTER Cases/Probe.*/all_cores TIMEOUT ${long_limit})
troupe_gtests(test_integration_cluster integration EXTENDED FILTER -${quick}:ManyClusters.*:SweepTest.* NEEDS ${cluster_programs}
              TIMEOUT ${long_limit})
troupe_gtests(test_integration_cluster sweep EXTENDED FILTER SweepTest.* NEEDS sweep_digits TIMEOUT ${long_limit})
# Starting many clusters at once takes all CPUs, so the heartbeats of any test beside it would time out.
troupe_gtests(test_integration_cluster integration EXTENDED FILTER ManyClusters.* TIMEOUT ${long_limit} PROPERTIES RUN_SERIAL ON)

# The scenario files of the simulator, with real processes.
troupe_gtest_program(test_integration_scenario FILES integration/scenario/*.cpp integration/cluster/support.cpp
                     DEPENDS troupe_sim)
target_include_directories(test_integration_scenario SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
troupe_paths(test_integration_scenario "kProgramsFolder=${troupe_BINARY_DIR}/bin"
             "kScenariosFolder=${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios" "kSlowdown=${slowdown}")
troupe_batch(test_integration_scenario all FILES *)
add_dependencies(test_integration_scenario troupe probe)
troupe_gtests(test_integration_scenario integration EXTENDED TIMEOUT ${long_limit})

# A table of values that must arrive equal.
troupe_test_program(values SOURCES integration/values/main.cpp DEPENDS troupe_actors)
troupe_test(Values.BetweenProcesses LABELS actors NEEDS troupe values COMMAND troupe run --local --forget --cpus 2 $<TARGET_FILE:values>)
troupe_test(Values.InOneProcess LABELS actors NEEDS values COMMAND values in_process)
