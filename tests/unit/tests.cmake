# Unit tests, with one program for each layer or library.
foreach(component core gcs runtime actors sweep serve train data finetune workflow)
  troupe_gtest_program(test_unit_${component} FILES unit/${component}/*.cpp DEPENDS troupe_${component})
  troupe_gtests(test_unit_${component} ${component})
endforeach()
target_include_directories(test_unit_core SYSTEM PRIVATE ${DLPACK_INCLUDE})
target_include_directories(test_unit_train SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
target_include_directories(test_unit_workflow SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
target_include_directories(test_unit_finetune SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
set_source_files_properties(unit/sweep/pruners_test.cpp PROPERTIES COMPILE_DEFINITIONS
                            TROUPE_PRUNERS="${CMAKE_CURRENT_SOURCE_DIR}/unit/sweep/optuna_pruners.py")

troupe_batch(test_unit_core transport FILES */auth/* */control/* */http/* */link/* */archive_test.cpp)
troupe_batch(test_unit_core other FILES *)
troupe_batch(test_unit_gcs control_store FILES */control_store/* */groups/* */jobs/*)
troupe_batch(test_unit_gcs head FILES */head/* */observer/* */store/*)
troupe_batch(test_unit_gcs scheduling FILES *)
# This batch comes first, because agent/role.cpp must initialize before any file that obtains a random seed.
troupe_batch(test_unit_runtime agent FILES */agent/* */control_plane_test.cpp */pull_bytes_test.cpp)
troupe_batch(test_unit_runtime group FILES */group/* EXCEPT */process_test.cpp)
troupe_batch(test_unit_runtime objects FILES */objects/* EXCEPT */transfer/*)
troupe_batch(test_unit_runtime device FILES */call/* */device/* */head_session_test.cpp */pull_plan_test.cpp
             EXCEPT */tensor_copies_test.cpp)
troupe_batch(test_unit_runtime other FILES *)
troupe_batch(test_unit_actors calls FILES */actors/[a-e]* */one_way_test.cpp)
troupe_batch(test_unit_actors other FILES * EXCEPT */route_test.cpp)
foreach(component sweep serve train data finetune)
  troupe_batch(test_unit_${component} all FILES *)
endforeach()

if(TROUPE_HAS_CUDA)
  # The tests of groups once more, on emulated GPUs. NCCL rounds 16-bit floats at each step.
  set(group_suites Ranks/Abort Ranks/Collectives Ranks/Leave Ranks/Messages Ranks/Mismatch Ranks/Processes Ranks/Split
                   Abort Deadline Leave MessagesDeadline MessagesLost MessagesOf64MiB Processes Queue SendRecv)
  list(JOIN group_suites ".*:" group_filter)
  troupe_gtests(test_unit_runtime runtime EXTENDED PREFIX EmulatedGpu.
                FILTER "${group_filter}.*-*ShortFloatsAreRoundedOnce*" PROPERTIES ENVIRONMENT TROUPE_TEST_ON_GPU=1)
endif()

# The simulator: a library, its command (tools/sim) and its tests.
file(GLOB sim_sources CONFIGURE_DEPENDS sim/*.cpp)
list(FILTER sim_sources EXCLUDE REGEX "_test\\.cpp$|/main\\.cpp$")
troupe_library(troupe_sim SOURCES ${sim_sources} DEPENDS troupe_gcs troupe_runtime)
target_compile_options(troupe_sim PRIVATE ${TROUPE_BUSY_TEST_OPTIONS})
troupe_batch(troupe_sim scenarios FILES sim/s*)
troupe_batch(troupe_sim cluster FILES *)
add_executable(troupe-sim sim/main.cpp)
target_link_libraries(troupe-sim PRIVATE troupe_sim)
troupe_gtest_program(test_sim FILES sim/*_test.cpp DEPENDS troupe_sim)
troupe_batch(test_sim all FILES * EXCEPT sim/coverage_test.cpp)
troupe_paths(test_sim "kScenariosFolder=${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios")
# The quick tier runs the scenarios and the first group of seeds.
troupe_gtests(test_sim sim FILTER -Coverage.*:Sim/Seeds.* TIMEOUT ${long_limit})
troupe_gtests(test_sim sim FILTER Sim/Seeds.*/0 TIMEOUT ${long_limit})
troupe_gtests(test_sim sim EXTENDED FILTER Coverage.*:Sim/Seeds.*-Sim/Seeds.*/0 TIMEOUT ${long_limit})
