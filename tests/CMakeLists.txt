include(GoogleTest)

# After so many seconds a test is taken for hung. Under a sanitizer all takes several times as long.
set(short_limit 120)
set(long_limit 300)
set(chaos_limit 600)
if(TROUPE_SANITIZE)
  set(short_limit 600)
  set(long_limit 1500)
  set(chaos_limit 3000)
endif()

# Tests take longer to compile than to run.
if(TROUPE_SANITIZE)
  add_compile_options(-Og)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(--param=asan-instrumentation-with-call-threshold=0)  # The same checks become function calls.
  endif()
elseif(CMAKE_BUILD_TYPE MATCHES "Rel")
  add_compile_options(-O1)
endif()

# One program per layer keeps linking light; each test is found by ctest on its own.
function(troupe_tests name)
  cmake_parse_arguments(ARG "" "TIMEOUT;SERIAL" "DEPENDS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/*.cpp)
  if(NOT sources)
    return()
  endif()
  string(REPLACE "/" "_" target ${name})
  add_executable(test_${target} ${sources})
  target_link_libraries(test_${target} PRIVATE ${ARG_DEPENDS} GTest::gtest GTest::gmock GTest::gtest_main)
  troupe_precompile(test_${target} <gtest/gtest.h>)
  set(early "")
  if(name MATCHES "^integration")
    set(early COST 50)
  endif()
  set(filter "")
  if(ARG_SERIAL)
    set(filter TEST_FILTER -${ARG_SERIAL})
    gtest_discover_tests(test_${target} DISCOVERY_TIMEOUT 60 TEST_FILTER ${ARG_SERIAL}
                         PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS ${target} RUN_SERIAL ON)
  endif()
  gtest_discover_tests(test_${target} DISCOVERY_TIMEOUT 60 ${filter} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS ${target} ${early})
endfunction()

troupe_tests(unit/core TIMEOUT ${short_limit} DEPENDS troupe_core)
target_include_directories(test_unit_core SYSTEM PRIVATE ${DLPACK_INCLUDE})
troupe_tests(unit/gcs TIMEOUT ${short_limit} DEPENDS troupe_gcs)
troupe_tests(unit/runtime TIMEOUT ${short_limit} DEPENDS troupe_runtime)
if(TROUPE_HAS_CUDA)
  # The tests of groups once more, on emulated GPUs. NCCL rounds 16-bit floats at each step, and Gloo is for CPUs.
  set(group_suites Ranks/Abort Ranks/Collectives Ranks/Leave Ranks/Messages Ranks/Mismatch Ranks/Processes Ranks/Split
                   Abort Deadline Leave MessagesDeadline MessagesLost MessagesOf64MiB Processes Queue SendRecv)
  list(JOIN group_suites ".*:" group_filter)
  gtest_discover_tests(test_unit_runtime TEST_PREFIX EmulatedGpu. DISCOVERY_TIMEOUT 60
    TEST_FILTER "${group_filter}.*-*OverGloo*:*ShortFloatsAreRoundedOnce*"
    PROPERTIES TIMEOUT ${short_limit} LABELS unit_runtime ENVIRONMENT TROUPE_TEST_ON_GPU=1)
endif()
troupe_tests(unit/actors TIMEOUT ${short_limit} DEPENDS troupe_actors)
troupe_tests(unit/sweep TIMEOUT ${short_limit} DEPENDS troupe_sweep)
troupe_tests(unit/serve TIMEOUT ${short_limit} DEPENDS troupe_serve)
troupe_tests(unit/train TIMEOUT ${short_limit} DEPENDS troupe_train)
troupe_tests(unit/data TIMEOUT ${short_limit} DEPENDS troupe_data)
troupe_tests(unit/finetune TIMEOUT ${short_limit} DEPENDS troupe_finetune)
target_include_directories(test_unit_finetune SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
set_source_files_properties(unit/sweep/pruners_test.cpp PROPERTIES COMPILE_DEFINITIONS
                            TROUPE_PRUNERS="${CMAKE_CURRENT_SOURCE_DIR}/unit/sweep/optuna_pruners.py")
set_source_files_properties(unit/gcs/queue/replay_test.cpp PROPERTIES COMPILE_DEFINITIONS
                            TROUPE_TRACE="${troupe_SOURCE_DIR}/../shared/data/tiresias_60_job.csv")
troupe_tests(integration/gcs TIMEOUT ${short_limit} DEPENDS troupe_gcs)

# Real processes: the built programs, found through kProgramsFolder.
add_executable(probe integration/probe/main.cpp integration/probe/actors.cpp integration/probe/busy.cpp
                     integration/probe/calls.cpp
                     integration/probe/durable.cpp integration/probe/everyday.cpp
                     integration/probe/functions.cpp integration/probe/gangs.cpp
                     integration/probe/group.cpp
                     integration/probe/objects.cpp
                     integration/probe/devices.cpp integration/probe/store.cpp
                     integration/probe/surroundings.cpp)
target_link_libraries(probe PRIVATE troupe_actors)
add_executable(odd integration/odd/main.cpp integration/odd/odd.cpp)
target_link_libraries(odd PRIVATE troupe_actors)
# Two builds of one service.
foreach(build 1 2)
  add_executable(ledger_${build} integration/ledger/main.cpp)
  target_link_libraries(ledger_${build} PRIVATE troupe_actors)
  target_compile_definitions(ledger_${build} PRIVATE BUILD=${build})
endforeach()
# Starting many clusters at once takes all CPUs, so the heartbeats of any test beside it would time out.
troupe_tests(integration/cluster TIMEOUT ${long_limit} SERIAL ManyClusters.*)
add_library(slow_sync MODULE integration/slow_sync/slow_sync.cpp)
target_compile_options(slow_sync PRIVATE -fno-sanitize=all)  # redis-server has no sanitizer
target_link_options(slow_sync PRIVATE -fno-sanitize=all)
troupe_paths(test_integration_cluster "kProgramsFolder=${troupe_BINARY_DIR}/bin"
             "kSlowSyncLibrary=$<TARGET_FILE:slow_sync>")
add_dependencies(test_integration_cluster slow_sync troupe sweep_digits troupe-bench probe odd ledger_1 ledger_2 hello digits
                 halo_exchange monte_carlo order publish_subscribe tree_reduction warehouse word_count)
add_subdirectory(integration/behavior)

# With libtorch and CUDA, where they are.
if(TROUPE_HAS_TORCH)
  add_executable(test_torch torch/torch_test.cpp torch/lazy_test.cpp)
  target_link_libraries(test_torch PRIVATE troupe_torch troupe_train GTest::gtest GTest::gtest_main)
  gtest_discover_tests(test_torch DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT ${short_limit} LABELS torch)
  add_executable(torch_trainee train/torch/trainee.cpp)
  target_link_libraries(torch_trainee PRIVATE troupe_torch troupe_train)
  foreach(test checkpoints parallel_modules parity recovery)
    add_test(NAME TorchEngine.${test} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/train/torch/${test}_test.py)
    set_tests_properties(TorchEngine.${test} PROPERTIES TIMEOUT ${chaos_limit} LABELS "torch;train"
                         ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${troupe_BINARY_DIR}/bin)
  endforeach()
  add_executable(regression_trainee train/regression/trainee.cpp)
  target_link_libraries(regression_trainee PRIVATE troupe_train)
  foreach(test local_sgd parameter_server)
    add_test(NAME Train.${test} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/train/regression/${test}_test.py)
    set_tests_properties(Train.${test} PROPERTIES TIMEOUT ${chaos_limit} LABELS "torch;train"
                         ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${troupe_BINARY_DIR}/bin)
  endforeach()
  add_test(NAME Conv.ReachesItsAccuracy COMMAND troupe run --nodes 2 --cpus 4 $<TARGET_FILE:conv>)
  # The C++ APIs of data, training and serving in one program.
  add_executable(language_model train/language_model/main.cpp train/language_model/definitions.cpp)
  add_executable(language_model_answers train/language_model/answers.cpp)
  target_link_libraries(language_model PRIVATE troupe::data troupe::serve troupe::torch troupe::train)
  target_link_libraries(language_model_answers PRIVATE troupe::data troupe::serve troupe::torch)
  target_include_directories(language_model_answers SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
  add_test(NAME Train.language_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin
                                               ../train/language_model/run.py 60)
  add_test(NAME Snippets.TorchTraining COMMAND troupe run --local --cpus 4 $<TARGET_FILE:snippet_torch_training>)
  set_tests_properties(Conv.ReachesItsAccuracy Snippets.TorchTraining PROPERTIES TIMEOUT ${long_limit} LABELS torch)
  set_tests_properties(Train.language_model PROPERTIES TIMEOUT ${chaos_limit} LABELS torch)
endif()

# The simulator: a library, its command (tools/sim) and its tests.
file(GLOB sim_sources CONFIGURE_DEPENDS sim/*.cpp)
set(sim_tests ${sim_sources})
list(FILTER sim_tests INCLUDE REGEX "_test\\.cpp$")
list(REMOVE_ITEM sim_sources ${sim_tests} ${CMAKE_CURRENT_SOURCE_DIR}/sim/main.cpp)
troupe_library(troupe_sim SOURCES ${sim_sources} DEPENDS troupe_gcs troupe_runtime)
add_executable(troupe-sim sim/main.cpp)
target_link_libraries(troupe-sim PRIVATE troupe_sim)
add_executable(test_sim ${sim_tests})
target_link_libraries(test_sim PRIVATE troupe_sim GTest::gtest GTest::gmock GTest::gtest_main)
troupe_paths(test_sim "kScenariosFolder=${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios")
gtest_discover_tests(test_sim DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT ${long_limit} COST 50 LABELS sim)

# Scenario files with real processes.
troupe_tests(integration/scenario TIMEOUT ${long_limit} DEPENDS troupe_sim)
target_sources(test_integration_scenario PRIVATE integration/cluster/support.cpp)
target_include_directories(test_integration_scenario SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
troupe_paths(test_integration_scenario "kProgramsFolder=${troupe_BINARY_DIR}/bin"
             "kScenariosFolder=${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios")
add_dependencies(test_integration_scenario troupe probe)

# The load of tools/chaos.
file(GLOB chaos_sources CONFIGURE_DEPENDS chaos/*.cpp)
add_executable(chaos_load ${chaos_sources})
target_link_libraries(chaos_load PRIVATE troupe_actors)
troupe_tests(chaos/unit TIMEOUT ${short_limit} DEPENDS troupe_actors)
target_sources(test_chaos_unit PRIVATE chaos/ledger.cpp)

target_compile_options(test_integration_cluster PRIVATE -O0)  # it only starts programs
foreach(target test_unit_core test_unit_gcs test_unit_runtime test_unit_sweep test_unit_serve test_unit_train test_unit_data
               test_integration_cluster troupe_sim test_sim)
  troupe_batches(${target})
endforeach()

include(fuzz/targets.cmake)

# The library in projects of other people, and what the compiler tells them.
set(ways installed)
if(NOT TROUPE_SANITIZE)
  list(APPEND ways fetched vendored)  # They build Troupe again, without this build's sanitizer.
endif()
foreach(way ${ways})
  add_test(NAME Package.${way} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/check ${way} ${troupe_BINARY_DIR})
  set_tests_properties(Package.${way} PROPERTIES TIMEOUT 3000 PROCESSORS 2 RESOURCE_LOCK compiler LABELS package)
endforeach()
if(TROUPE_SANITIZE)
  get_directory_property(sanitizer_flags LINK_OPTIONS)
  list(JOIN sanitizer_flags " " sanitizer_flags)
  set_tests_properties(Package.installed PROPERTIES ENVIRONMENT "LDFLAGS=${sanitizer_flags}")
endif()
if(TROUPE_INSTALL AND NOT TROUPE_SANITIZE)
  add_test(NAME Package.contents COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/contents ${troupe_BINARY_DIR})
  set_tests_properties(Package.contents PROPERTIES TIMEOUT ${long_limit} LABELS package)
endif()
add_library(older_program OBJECT package/older_program.cpp package/description_in_namespace.cpp)  # They must compile.
target_link_libraries(older_program PRIVATE troupe_actors)
add_executable(test_aliases compatibility/aliases_test.cpp)
target_link_libraries(test_aliases PRIVATE troupe::data troupe::train troupe::sweep GTest::gtest GTest::gtest_main)
gtest_discover_tests(test_aliases DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT ${short_limit} LABELS compatibility)
include(compatibility/programs.cmake)
add_test(NAME Diagnostics.NamesOfTroupesOwn
  COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -I${troupe_SOURCE_DIR}/actors -I${troupe_SOURCE_DIR}
          -I${troupe_BINARY_DIR} -idirafter ${PFR_INCLUDE} ${CMAKE_CURRENT_SOURCE_DIR}/package/own_names.cpp)
set_tests_properties(Diagnostics.NamesOfTroupesOwn PROPERTIES TIMEOUT ${short_limit}
  PASS_REGULAR_EXPRESSION "Troupe has a class of this name too: write yours with leading colons")
add_test(NAME Diagnostics.NoConversionBesideAFuture
  COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -I${troupe_SOURCE_DIR}/actors -I${troupe_SOURCE_DIR}
          -I${troupe_BINARY_DIR} -idirafter ${PFR_INCLUDE} ${CMAKE_CURRENT_SOURCE_DIR}/package/no_conversion.cpp)
set_tests_properties(Diagnostics.NoConversionBesideAFuture PROPERTIES TIMEOUT ${short_limit}
  PASS_REGULAR_EXPRESSION "an argument does not convert to the parameter")
add_test(NAME Diagnostics.ClassesOfEveryPublicName
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/every_name.py ${CMAKE_CXX_COMPILER} ${troupe_SOURCE_DIR} ${troupe_BINARY_DIR}
          ${PFR_INCLUDE})
set_tests_properties(Diagnostics.ClassesOfEveryPublicName PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Lint.Layers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_layers.py)
add_test(NAME Lint.Wording COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_wording.py)
add_test(NAME Lint.Docs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_docs.py)
add_test(NAME Lint.Scope COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/lint/scope_test.py)
set_tests_properties(Lint.Scope PROPERTIES TIMEOUT ${long_limit})

# Serving, as its clients see it, and what the guides tell their readers to do.
foreach(test Api Batches Capacity Clients Completions Doors Engines Environment Everyday Folders Formats Habits Life
        Machines Operation Plain Queue Replicas Results Setbacks Trials)
  string(TOLOWER ${test} file)
  add_test(NAME Serve.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ${file}_test.py)
  set_tests_properties(Serve.${test} PROPERTIES TIMEOUT ${long_limit} LABELS serve SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME Serve.ManyStreams COMMAND troupe bench serve_llm_streams --runs 1)
set_tests_properties(Serve.ManyStreams PROPERTIES TIMEOUT ${long_limit} LABELS serve)
add_test(NAME Examples.ServeDigits COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../../examples/serve_digits/update.py)
set_tests_properties(Examples.ServeDigits PROPERTIES TIMEOUT ${long_limit} LABELS serve)
add_executable(crashes train/crashes.cpp)
target_link_libraries(crashes PRIVATE troupe_train)
target_link_options(crashes PRIVATE -Wl,--wrap=mkostemp,--wrap=write,--wrap=fsync,--wrap=rename,--wrap=unlink,--wrap=mkdir)
add_test(NAME Train.crashes COMMAND crashes --points 1000)
set_tests_properties(Train.crashes PROPERTIES TIMEOUT ${short_limit} LABELS train)
add_executable(trainee train/trainee.cpp)
target_link_libraries(trainee PRIVATE troupe_sweep troupe_train)
foreach(test folders models places)
  add_test(NAME Train.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../train/${test}_test.py)
  set_tests_properties(Train.${test} PROPERTIES TIMEOUT ${long_limit} LABELS train)
endforeach()
add_test(NAME Train.digits COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../train/digits_test.py)
set_tests_properties(Train.digits PROPERTIES TIMEOUT ${long_limit} LABELS train)
add_test(NAME Train.s3 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../train/s3_test.py)
set_tests_properties(Train.s3 PROPERTIES TIMEOUT ${chaos_limit} SKIP_RETURN_CODE 77 LABELS train)
add_executable(data_probe data/probe.cpp)
target_link_libraries(data_probe PRIVATE troupe_data)
target_include_directories(data_probe SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
add_executable(records_probe data/records_probe.cpp)
target_link_libraries(records_probe PRIVATE troupe_data)
target_include_directories(records_probe SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
foreach(test cache command containers files formats memory mishaps near records resume s3 tokens workers)
  add_test(NAME Data.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../data/${test}_test.py)
  set_tests_properties(Data.${test} PROPERTIES TIMEOUT ${long_limit} LABELS data SKIP_RETURN_CODE 77)
endforeach()
add_executable(watched dashboard/watched.cpp)
target_link_libraries(watched PRIVATE troupe_actors)
add_library(fake_nvml MODULE dashboard/fake_nvml.cpp)
set_target_properties(fake_nvml PROPERTIES OUTPUT_NAME nvidia-ml SUFFIX .so.1 LIBRARY_OUTPUT_DIRECTORY ${troupe_BINARY_DIR}/bin/fake_nvml)
set_tests_properties(Data.memory PROPERTIES ENVIRONMENT TROUPE_SANITIZE=${TROUPE_SANITIZE})
foreach(test dashboard browser events metrics timeline)
  add_test(NAME Dashboard.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../dashboard/${test}_test.py)
  set_tests_properties(Dashboard.${test} PROPERTIES TIMEOUT ${long_limit} LABELS dashboard SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(Dashboard.events PROPERTIES ENVIRONMENT TROUPE_SANITIZE=${TROUPE_SANITIZE})
foreach(test jobs nodes queues)
  add_test(NAME Jobs.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../jobs/${test}_test.py)
endforeach()
add_test(NAME Examples.Queue COMMAND ${CMAKE_COMMAND} -E env "PATH=${troupe_BINARY_DIR}/bin:$ENV{PATH}"
                                     troupe run --local --nodes 2 --cpus 4 /usr/bin/python3 ${troupe_SOURCE_DIR}/examples/queue/share.py)
set_tests_properties(Jobs.jobs Jobs.nodes Jobs.queues Examples.Queue PROPERTIES TIMEOUT ${long_limit})
# The measured shares follow the weights only while both sweeps submit their trials promptly.
set_tests_properties(Examples.Queue PROPERTIES RUN_SERIAL ON)
foreach(program limited_functions pareto_functions)
  add_executable(${program} sweep/${program}.cpp)
  target_link_libraries(${program} PRIVATE troupe_sweep)
endforeach()
add_test(NAME Sweep.report_page COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../sweep/report_page_test.py)
foreach(test endings launch population search)
  add_test(NAME Sweep.${test} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/serve/run ${troupe_BINARY_DIR}/bin ../sweep/${test}_test.py)
  set_tests_properties(Sweep.${test} PROPERTIES TIMEOUT ${long_limit} LABELS sweep)
endforeach()
set_tests_properties(Sweep.report_page PROPERTIES TIMEOUT ${long_limit} LABELS sweep SKIP_RETURN_CODE 77)
# The first run installs several gigabytes of packages.
add_test(NAME Ecosystem.quick COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ecosystem/run ${troupe_BINARY_DIR}/bin --quick)
set_tests_properties(Ecosystem.quick PROPERTIES TIMEOUT 2400 PROCESSORS 2 LABELS ecosystem SKIP_RETURN_CODE 77)
foreach(file python scikit)
  add_test(NAME Examples.Sweep.${file} COMMAND troupe run --local --cpus 2 $<TARGET_FILE:troupe> sweep run
           ${troupe_SOURCE_DIR}/examples/sweep_digits/${file}.yaml --trials 2)
  set_tests_properties(Examples.Sweep.${file} PROPERTIES TIMEOUT ${long_limit} PASS_REGULAR_EXPRESSION "best accuracy: 0.* 0 failed")
endforeach()
foreach(guide autoscaling jobs serving slurm sweeps workflows)
  add_test(NAME Guides.${guide} COMMAND ${troupe_SOURCE_DIR}/docs/guides/run ${troupe_SOURCE_DIR}/docs/guides/${guide}.md
           ${troupe_BINARY_DIR}/bin)
  set_tests_properties(Guides.${guide} PROPERTIES TIMEOUT ${long_limit} LABELS guides SKIP_RETURN_CODE 77)
endforeach()

# Nodes that come and go by themselves.
set(with_programs ${CMAKE_COMMAND} -E env "PATH=${troupe_BINARY_DIR}/bin:$ENV{PATH}" PYTHONDONTWRITEBYTECODE=1 /usr/bin/python3)
foreach(engine local slurm)
  add_test(NAME Autoscaler.${engine} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/autoscaler/${engine}_test.py)
endforeach()
add_test(NAME Examples.Autoscale COMMAND ${with_programs} ${troupe_SOURCE_DIR}/examples/autoscale/grow.py)
set_tests_properties(Autoscaler.local Autoscaler.slurm Examples.Autoscale PROPERTIES TIMEOUT ${long_limit} LABELS autoscaler SKIP_RETURN_CODE 77)

# Batch jobs on private clusters.
add_executable(workflow_probe jobs/workflow_probe.cpp)
target_link_libraries(workflow_probe PRIVATE troupe::workflow)
foreach(test agents chaos commands environment exec heads launch limits output workflow workflow_api workflow_chaos)
  add_test(NAME Jobs.${test} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/jobs/${test}_test.py)
  set_tests_properties(Jobs.${test} PROPERTIES TIMEOUT ${long_limit} LABELS jobs)
endforeach()

# What operators meet: heads that move, odd machines, other people's Redis.
foreach(test heads machines redis)
  add_test(NAME Operations.${test} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/operations/${test}_test.py)
  set_tests_properties(Operations.${test} PROPERTIES TIMEOUT ${long_limit} LABELS operations
                       ENVIRONMENT TROUPE_SANITIZE=${TROUPE_SANITIZE})
endforeach()

# Users, permissions and encryption.
add_executable(security_probe security/probe.cpp)
target_link_libraries(security_probe PRIVATE troupe_actors)
add_executable(rpc_request security/request.cpp)
target_link_libraries(rpc_request PRIVATE troupe_core capnpc)
foreach(test accounts encryption permissions users)
  add_test(NAME Security.${test} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/security/${test}_test.py)
  set_tests_properties(Security.${test} PROPERTIES TIMEOUT ${long_limit} LABELS security)
endforeach()

# Topology, hardware faults and stalls.
add_executable(health_probe health/probe.cpp)
target_link_libraries(health_probe PRIVATE troupe_train)
add_executable(gpu_fault health/gpu_fault.cpp)
target_link_libraries(gpu_fault PRIVATE troupe_core)
foreach(test nodes stalls topology training)
  add_test(NAME Health.${test} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/health/${test}_test.py)
  set_tests_properties(Health.${test} PROPERTIES TIMEOUT ${long_limit} LABELS health)
endforeach()

add_test(NAME Compatibility.samples COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/compatibility/stored_test.py)
set_tests_properties(Compatibility.samples PROPERTIES TIMEOUT ${long_limit} LABELS compatibility)

add_subdirectory(gpu)
add_subdirectory(shipping)
add_test(NAME Shipping COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/shipping/shipping_test.py)
set_tests_properties(Shipping PROPERTIES TIMEOUT ${long_limit} LABELS shipping SKIP_RETURN_CODE 77
                     ENVIRONMENT TROUPE_SANITIZE=${TROUPE_SANITIZE})

foreach(test help aliases plan)
  add_test(NAME Cli.${test} COMMAND ${with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/cli/${test}_test.py)
  set_tests_properties(Cli.${test} PROPERTIES TIMEOUT ${long_limit} LABELS cli)
endforeach()

add_test(NAME DoorbellModel COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/doorbell_model/check_doorbell)
set_tests_properties(DoorbellModel PROPERTIES TIMEOUT ${long_limit})
add_test(NAME Snippets.AreInTheDocs COMMAND ${troupe_SOURCE_DIR}/docs/snippets/check)
add_test(NAME Snippets.Run COMMAND troupe run --local --cpus 4 --gpus 2 $<TARGET_FILE:snippets>)
set_tests_properties(Snippets.Run PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Snippets.Builds COMMAND troupe run --local --cpus 4 $<TARGET_FILE:snippet_builds>)
set_tests_properties(Snippets.Builds PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Snippets.Work COMMAND troupe run --local --cpus 4 --gpus 2 $<TARGET_FILE:snippet_work>)
set_tests_properties(Snippets.Work PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Snippets.Training COMMAND troupe run --local --cpus 4 $<TARGET_FILE:snippet_training>)
set_tests_properties(Snippets.Training PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Snippets.Data COMMAND troupe run --local --cpus 4 $<TARGET_FILE:snippet_data> ${troupe_SOURCE_DIR}/docs)
set_tests_properties(Snippets.Data PROPERTIES TIMEOUT ${short_limit} WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
add_test(NAME Snippets.Sweep COMMAND troupe run --local --cpus 4 $<TARGET_FILE:snippet_sweep> ${CMAKE_CURRENT_BINARY_DIR}/snippet_sweep)
set_tests_properties(Snippets.Sweep PROPERTIES TIMEOUT ${short_limit})
add_test(NAME Chaos.Short COMMAND ${troupe_SOURCE_DIR}/tools/chaos --kills 200 --seed 1 --bin ${troupe_BINARY_DIR}/bin)
set_tests_properties(Chaos.Short PROPERTIES TIMEOUT ${chaos_limit} RUN_SERIAL ON LABELS chaos)

# A fresh build knows no times: whole programs begin first, and the quick tests fill the end.
get_directory_property(whole_programs TESTS)
set_tests_properties(${whole_programs} PROPERTIES COST 100)
