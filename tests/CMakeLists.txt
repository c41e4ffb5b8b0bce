include(register.cmake)
add_compile_options(${TROUPE_TEST_OPTIONS})

include(unit/tests.cmake)
include(integration/tests.cmake)
include(fuzz/targets.cmake)
include(package/tests.cmake)
add_subdirectory(gpu)
add_subdirectory(shipping)

set(emulator "")
if(TROUPE_HAS_CUDA)
  set(emulator gpu_emulator)
endif()
set(on_local_cluster troupe run --local --forget --cpus 4)

# The repository itself.
foreach(check Layers Wording Vocabulary)
  string(TOLOWER ${check} name)
  troupe_test(Lint.${check} LABELS lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_${name}.py)
endforeach()
troupe_test(Lint.Docs LABELS manual lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_docs.py)
troupe_test(Lint.Registered LABELS lint
            COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/lint/check_registered.py ${troupe_BINARY_DIR})
troupe_test(Snippets.AreInTheDocs LABELS lint COMMAND ${troupe_SOURCE_DIR}/docs/snippets/check)
troupe_test(Lint.Plugin LABELS scripts COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/lint/plugin_test.py)
troupe_test(Lint.Tiers LABELS scripts NEEDS test_chaos_unit  # It compares with what a compiler and GoogleTest report.
            COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/lint/tiers_test.py ${troupe_BINARY_DIR})
troupe_test(Lint.Runs LABELS scripts NEEDS cpu_meter
            COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/lint/runs_test.py $<TARGET_FILE:cpu_meter>)

# Crashes, exits and tools of workers, and coordination between them.
foreach(name coordination deadlocks lifecycle variables)
  troupe_test_program(worker_${name} SOURCES workers/${name}.cpp DEPENDS troupe_actors)
endforeach()
troupe_script_tests(Workers workers LABELS actors integration NEEDS worker_coordination TESTS Coordination)
troupe_script_tests(Workers workers LABELS actors integration NEEDS worker_deadlocks TESTS Deadlocks)
troupe_script_tests(Workers workers LABELS actors integration NEEDS worker_lifecycle TESTS Lifecycle TimeLimits)
troupe_script_tests(Workers workers LABELS actors integration NEEDS worker_variables TESTS Variables)
troupe_script_tests(Workers workers LABELS actors TESTS DebugContainers)
if(NOT TROUPE_SANITIZE)
  set(tsan_flags -fsanitize=thread)
  set(asan_flags -fsanitize=address --coverage)
  foreach(name asan tsan)
    add_executable(worker_${name} workers/sanitized.cpp)
    target_link_libraries(worker_${name} PRIVATE troupe_actors)
    target_compile_options(worker_${name} PRIVATE ${${name}_flags})
    target_link_options(worker_${name} PRIVATE ${${name}_flags})
  endforeach()
  troupe_script_tests(Workers workers LABELS actors integration NEEDS worker_asan worker_tsan TESTS Sanitizers)
endif()

# Task graphs that are larger than memory.
troupe_test_program(random_graphs SOURCES graphs/random_graphs.cpp DEPENDS troupe_actors)
troupe_test_program(graph_cases SOURCES graphs/cases.cpp DEPENDS troupe_actors)
troupe_script_tests(Graphs graphs LABELS actors integration NEEDS random_graphs TESTS RandomGraphs)
troupe_script_tests(Graphs graphs LABELS actors integration NEEDS graph_cases TESTS Objects)
troupe_script_tests(Graphs graphs LABELS actors integration NEEDS reinforcement sort_records TESTS Examples)

# Serving.
troupe_script_tests(Serve serve ON_CLUSTER LABELS serve NEEDS digits ${TROUPE_BACKENDS}
  TESTS Applications Batching Capacity Clients Commands Completions Engines Environment Filter Formats Gateway Groups Handlers Https Isolation
        Nodes OpenaiApi Placement PythonModels Queue Recovery Replicas Results Routes Timeouts Updates Warmup)
troupe_test_needs(Serve.Handlers snippet_handler snippet_model)
troupe_test_needs(Serve.Applications snippet_model)
troupe_test(Serve.ManyStreams LABELS serve NEEDS troupe troupe-bench COMMAND troupe bench serve_llm_streams --runs 1)
troupe_test(Examples.ServeDigits LABELS serve NEEDS troupe digits
            COMMAND ${python_on_cluster} ${troupe_SOURCE_DIR}/examples/serve_digits/update.py)

# Training.
troupe_test_program(crashes SOURCES train/crashes.cpp DEPENDS troupe_train)
target_link_options(crashes PRIVATE -Wl,--wrap=open,--wrap=write,--wrap=fsync,--wrap=rename,--wrap=unlink,--wrap=mkdir)
troupe_test(Train.Crashes LABELS train NEEDS crashes TIMEOUT ${short_limit} COMMAND crashes --points 1000)
troupe_test_program(trainee SOURCES train/trainee.cpp DEPENDS troupe_sweep troupe_train)
troupe_script_tests(Train train ON_CLUSTER LABELS train NEEDS digits trainee TESTS Checkpoints Digits ModelFaults NodeLoss)
troupe_script_tests(Train train ON_CLUSTER LABELS train NEEDS digits trainee health_probe TIMEOUT ${chaos_limit} TESTS S3)
troupe_script_tests(Train train ON_CLUSTER LABELS train data slow NEEDS digits TIMEOUT ${chaos_limit} TESTS Rclone)
if(TROUPE_HAS_TORCH)
  troupe_gtest_program(test_torch FILES torch/*.cpp DEPENDS troupe_torch troupe_train)
  troupe_batch(test_torch all FILES *)
  troupe_gtests(test_torch torch)
  troupe_test_program(torch_trainee SOURCES train/torch/trainee.cpp DEPENDS troupe_torch troupe_train)
  troupe_script_tests(TorchEngine train/torch LABELS torch train NEEDS torch_trainee TIMEOUT ${chaos_limit}
                      TESTS Checkpoints Parity Recovery)
  troupe_script_tests(TorchEngine train/torch LABELS torch train NEEDS snippet_torch_parallel TIMEOUT ${chaos_limit}
                      TESTS ParallelModules)
  troupe_test_program(regression_trainee SOURCES train/regression/trainee.cpp DEPENDS troupe_train)
  troupe_script_tests(Train train/regression LABELS train NEEDS regression_trainee TIMEOUT ${chaos_limit}
                      TESTS LocalSgd ParameterServer)
  troupe_test(Conv.ReachesItsAccuracy LABELS torch NEEDS troupe conv
              COMMAND troupe run --nodes 2 --cpus 4 $<TARGET_FILE:conv>)
  troupe_test(Snippets.TorchTraining LABELS torch NEEDS troupe snippet_torch_training
              COMMAND ${on_local_cluster} $<TARGET_FILE:snippet_torch_training>)
  # The C++ APIs of data, training and serving in one program.
  troupe_test_program(language_model SOURCES train/language_model/main.cpp train/language_model/definitions.cpp
                      DEPENDS troupe_data troupe_serve troupe_torch troupe_train)
  troupe_test_program(language_model_answers SOURCES train/language_model/answers.cpp
                      DEPENDS troupe_data troupe_serve troupe_torch)
  target_include_directories(language_model_answers SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
  troupe_test(Train.LanguageModel LABELS torch NEEDS troupe language_model language_model_answers TIMEOUT ${chaos_limit}
              COMMAND ${python_on_cluster} ${CMAKE_CURRENT_SOURCE_DIR}/train/language_model/run.py 60)
endif()

# Data pipelines.
troupe_test_program(data_probe SOURCES data/probe.cpp data/records_probe.cpp DEPENDS troupe_data)
troupe_batch(data_probe all FILES *)
target_include_directories(data_probe SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
troupe_script_tests(Data data ON_CLUSTER LABELS data NEEDS data_probe
                    TESTS BadRecords Cache Columns Command Containers Failures Files Formats Memory NearDuplicates Order Records Resume
                    RoundTrip S3 Splits Tokens Workers)

# Sweeps.
troupe_test_program(sweep_functions SOURCES sweep/functions.cpp DEPENDS troupe_sweep)
troupe_script_tests(Sweep sweep ON_CLUSTER LABELS sweep TESTS Isolation Launch Population Readings ReportPage Results Search Termination)
troupe_test_needs(Sweep.Termination sweep_functions)
troupe_test_needs(Sweep.Population pbt_digits sweep_digits)
troupe_test_needs(Sweep.ReportPage sweep_digits)
troupe_test_needs(Sweep.Search sweep_functions)
foreach(name Python Scikit)
  string(TOLOWER ${name} file)
  troupe_test(Examples.Sweep.${name} LABELS sweep NEEDS troupe
              PROPERTIES PASS_REGULAR_EXPRESSION "best accuracy: 0.* 0 failed"
              COMMAND troupe run --local --forget --cpus 2 $<TARGET_FILE:troupe> sweep run
                      ${troupe_SOURCE_DIR}/examples/sweep_digits/${file}.yaml --trials 2)
endforeach()

# The dashboard, metrics, events and timelines.
troupe_test_program(watched SOURCES dashboard/watched.cpp DEPENDS troupe_actors)
add_library(fake_nvml MODULE dashboard/fake_nvml.cpp)
set_target_properties(fake_nvml PROPERTIES OUTPUT_NAME nvidia-ml SUFFIX .so.1
                      LIBRARY_OUTPUT_DIRECTORY ${troupe_BINARY_DIR}/bin/fake_nvml)
troupe_script_tests(Dashboard dashboard ON_CLUSTER LABELS dashboard NEEDS digits fake_nvml sweep_digits watched
                    TESTS Browser Events Http Metrics Timeline)
troupe_script_tests(Dashboard dashboard LABELS dashboard NEEDS fake_nvml TESTS Visitors)
troupe_test_needs(Dashboard.Browser health_probe)
troupe_test_needs(Dashboard.Http hello)
troupe_test_needs(Dashboard.Metrics snippet_metrics)
troupe_test_needs(Dashboard.Timeline snippet_metrics)

# Batch jobs, queues and workflows.
troupe_script_tests(Jobs jobs ON_CLUSTER LABELS jobs TESTS Nodes Queues Submit)
troupe_test_needs(Jobs.Submit hello snippet_gang)
troupe_test_needs(Jobs.Queues digits)
troupe_script_tests(Jobs jobs LABELS jobs TESTS Agents Chaos Commands Environment Exec Heads Launch Limits Output)
troupe_script_tests(Jobs jobs LABELS jobs sweep TESTS Maintenance Policy)
troupe_gtest_program(test_job_client FILES jobs/client_test.cpp DEPENDS troupe_jobs)
troupe_test(Jobs.Client LABELS jobs NEEDS troupe test_job_client
            COMMAND troupe run --local --forget --cpus 2 $<TARGET_FILE:test_job_client>)
troupe_script_tests(Jobs jobs LABELS jobs TESTS Affinity FullDisk Image Pip SlurmCommands SlurmScripts)
troupe_test_needs(Jobs.Image worker_variables)
troupe_script_tests(Jobs jobs LABELS jobs slow TIMEOUT ${chaos_limit} TESTS RealSlurm)
troupe_gtest_program(test_job_spec FILES jobs/spec_test.cpp DEPENDS troupe_jobs)
troupe_test(Jobs.Spec LABELS jobs NEEDS troupe test_job_spec
            COMMAND ${with_programs} troupe run --local --forget --cpus 2 $<TARGET_FILE:test_job_spec>)
troupe_script_tests(Jobs jobs LABELS jobs TESTS Forward Listing Retention Sessions Use)
troupe_test_needs(Jobs.Use fake_nvml)
troupe_test_program(workflow_probe SOURCES jobs/workflow_probe.cpp DEPENDS troupe_workflow)
troupe_script_tests(Jobs jobs LABELS workflow jobs TESTS Workflow WorkflowApi WorkflowChaos WorkflowFeatures WorkflowGenerated WorkflowObservation WorkflowTracking)
troupe_test_needs(Jobs.WorkflowApi snippet_workflow workflow_probe)
# The measured shares follow the weights only while both sweeps submit their trials promptly.
troupe_test(Examples.Queue LABELS jobs NEEDS troupe digits sweep_digits PROPERTIES RUN_SERIAL ON
            COMMAND ${with_programs} troupe run --local --forget --nodes 2 --cpus 4 ${test_python}
                    ${troupe_SOURCE_DIR}/examples/queue/share.py)

# Autoscaling.
troupe_script_tests(Autoscaler autoscaler LABELS autoscaler TESTS Local Slurm)
troupe_test_needs(Autoscaler.Local probe)
troupe_gtest_program(test_fleet_simulation FILES autoscaler/*_test.cpp DEPENDS troupe_gcs troupe_jobs)
troupe_gtests(test_fleet_simulation autoscaler)
troupe_test(Examples.Autoscale LABELS autoscaler NEEDS troupe
            COMMAND ${python_with_programs} ${troupe_SOURCE_DIR}/examples/autoscale/grow.py)

# Failures of heads, machines and Redis servers.
troupe_script_tests(Operations operations LABELS operations TESTS Heads Nodes Redis)
foreach(build 1 2 3)
  troupe_test_program(bank_${build} SOURCES operations/bank.cpp DEPENDS troupe_actors)
  target_compile_definitions(bank_${build} PRIVATE BUILD=${build})
endforeach()
troupe_script_tests(Operations operations LABELS operations TESTS DurableHistories DurableState NEEDS bank_1 bank_2 bank_3)
foreach(build 1 2)
  troupe_test_program(wallets_${build} SOURCES operations/wallets.cpp DEPENDS troupe_actors)
  target_compile_definitions(wallets_${build} PRIVATE BUILD=${build})
endforeach()
troupe_script_tests(Operations operations LABELS operations TESTS ServiceHistories Services
                    NEEDS bank bank_new wallets_1 wallets_2)
troupe_script_tests(Operations operations LABELS operations TESTS DefaultHistories NEEDS wallets_1)
troupe_script_tests(Operations operations LABELS operations TESTS KeptFiles NEEDS watched)
troupe_script_tests(Operations operations LABELS operations TESTS Backup NEEDS bank_1)
troupe_test_needs(Operations.Heads hello watched)
troupe_test_needs(Operations.Nodes fake_nvml hello watched)

# Users, permissions and encryption.
troupe_test_program(security_probe SOURCES security/probe.cpp DEPENDS troupe_actors)
troupe_test_program(rpc_request SOURCES security/request.cpp DEPENDS troupe_core capnpc)
troupe_script_tests(Security security LABELS security NEEDS hello rpc_request security_probe
                    TESTS Accounts Encryption Permissions Users)
troupe_test_needs(Security.Accounts compatibility_accounts)
troupe_script_tests(Security security LABELS security jobs slow NEEDS security_probe worker_variables TIMEOUT ${chaos_limit}
                    TESTS Containers)

# Topology, hardware faults and stalls.
troupe_test_program(health_probe SOURCES health/probe.cpp DEPENDS troupe_train)
troupe_test_program(gpu_fault SOURCES health/gpu_fault.cpp DEPENDS troupe_core)
troupe_script_tests(Health health LABELS health NEEDS gpu_fault health_probe security_probe ${emulator} TESTS Nodes Stalls Topology Training)

# The command line.
troupe_script_tests(Cli cli LABELS cli TESTS Help Options Plan)

# Programs and state of earlier releases.
include(compatibility/programs.cmake)
troupe_script_tests(Compatibility compatibility ON_CLUSTER LABELS compatibility sweep TESTS Sweeps)
troupe_test(Compatibility.Samples LABELS compatibility NEEDS troupe compatibility_programs TIMEOUT 1200
            COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/compatibility/stored_test.py)
if(NOT TROUPE_SANITIZE)  # The Python pages would need the sanitizer preloaded.
  set(documented builds coordination data devices first function gang handler jobs metrics model own_class records sweep
                 training unit_test work workflow)
  list(TRANSFORM documented PREPEND snippet_)
  list(APPEND documented bank digits halo_exchange hello monte_carlo order pbt_digits publish_subscribe reinforcement
                         snippets sort_records sweep_digits tree_reduction warehouse word_count)
  if(TROUPE_HAS_TORCH)
    list(APPEND documented conv snippet_torch_parallel snippet_torch_training)
  endif()
  if(TROUPE_HAS_PYTHON)
    list(APPEND documented troupe_python)
  endif()
  troupe_script_tests(Compatibility compatibility LABELS compatibility NEEDS ${documented} TIMEOUT 1200 TESTS Programs)
  set_tests_properties(Compatibility.Programs PROPERTIES RESOURCE_LOCK port_8000)
endif()

# troupe_guide_test(NAME PAGE COMPONENT [TARGET…]): runs the shell blocks of a page.
function(troupe_guide_test name page component)
  troupe_test(Guides.${name} LABELS ${component} guides NEEDS troupe ${ARGN}
              COMMAND ${troupe_SOURCE_DIR}/docs/guides/run ${troupe_SOURCE_DIR}/docs/${page}.md ${troupe_BINARY_DIR}/bin)
endfunction()
troupe_guide_test(Autoscaling guides/autoscaling autoscaler)
troupe_guide_test(Jobs guides/jobs jobs)
troupe_guide_test(SlurmCommands guides/slurm-commands jobs)
troupe_guide_test(SlurmScripts guides/slurm-scripts jobs)
troupe_guide_test(Serving guides/serving serve digits ${TROUPE_BACKENDS})
troupe_guide_test(CustomModels guides/custom-models serve snippet_handler snippet_model)
troupe_guide_test(StartServing start/serving serve)
set_tests_properties(Guides.Serving Guides.CustomModels Guides.StartServing PROPERTIES RESOURCE_LOCK port_8000)
troupe_guide_test(Slurm guides/slurm autoscaler)
troupe_guide_test(Sweeps guides/sweeps sweep sweep_digits)
troupe_guide_test(StartSweeps start/sweeps sweep)
troupe_guide_test(Workflows guides/workflows workflow)
troupe_script_tests(Manual manual LABELS manual TESTS Site)

# troupe_snippet_test(NAME COMPONENT PROGRAM [OPTIONS OPTION_OF_RUN…] [ARGUMENTS ARGUMENT…])
function(troupe_snippet_test name component program)
  cmake_parse_arguments(ARG "" "" "OPTIONS;ARGUMENTS" ${ARGN})
  troupe_test(Snippets.${name} LABELS ${component} NEEDS troupe ${program} TIMEOUT ${short_limit}
              COMMAND ${on_local_cluster} ${ARG_OPTIONS} $<TARGET_FILE:${program}> ${ARG_ARGUMENTS})
endfunction()
troupe_snippet_test(Run actors snippets OPTIONS --gpus 2)
troupe_snippet_test(OwnClass actors snippet_own_class)
set_tests_properties(Snippets.OwnClass PROPERTIES PASS_REGULAR_EXPRESSION "101 102")
troupe_snippet_test(Function actors snippet_function)
set_tests_properties(Snippets.Function PROPERTIES PASS_REGULAR_EXPRESSION "144")
troupe_snippet_test(Coordination actors snippet_coordination)
troupe_test_program(snippet_unit_test SOURCES ../docs/snippets/unit_test.cpp DEPENDS troupe_actors GTest::gtest_main)
troupe_test(Snippets.UnitTest LABELS actors NEEDS snippet_unit_test TIMEOUT ${short_limit} COMMAND snippet_unit_test)
troupe_snippet_test(Builds actors snippet_builds)
troupe_snippet_test(Work actors snippet_work OPTIONS --gpus 2)
troupe_snippet_test(Jobs jobs snippet_jobs)
set_tests_properties(Snippets.Jobs PROPERTIES PASS_REGULAR_EXPRESSION "rate 0.1\nsucceeded with status 0\nstopped")
troupe_snippet_test(Training train snippet_training)
troupe_snippet_test(Data data snippet_data ARGUMENTS ${troupe_SOURCE_DIR}/docs)
troupe_test_needs(Data.Records snippet_records)  # It is only compiled.
troupe_snippet_test(Sweep sweep snippet_sweep ARGUMENTS ${CMAKE_CURRENT_BINARY_DIR}/snippet_sweep)

# The workload of tools/chaos.
file(GLOB chaos_sources CONFIGURE_DEPENDS chaos/*.cpp)
troupe_test_program(chaos_load SOURCES ${chaos_sources} DEPENDS troupe_actors)
troupe_batch(chaos_load all FILES *)
troupe_gtest_program(test_chaos_unit FILES chaos/unit/*.cpp chaos/ledger.cpp DEPENDS troupe_actors)
troupe_gtests(test_chaos_unit chaos)
troupe_test(Chaos.Short LABELS chaos slow NEEDS troupe chaos_load TIMEOUT ${chaos_limit} PROPERTIES RUN_SERIAL ON
            COMMAND ${troupe_SOURCE_DIR}/tools/chaos --kills 200 --seed 1 --bin ${troupe_BINARY_DIR}/bin)

include(python/tests.cmake)

troupe_test(DoorbellModel LABELS core COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/doorbell_model/check_doorbell)

troupe_write_test_list()
