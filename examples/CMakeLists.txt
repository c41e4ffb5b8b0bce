# Complete programs. troupe_example(NAME SOURCES…)
function(troupe_example name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE troupe::troupe)
endfunction()

troupe_example(hello hello/main.cpp)
troupe_example(sort_records sort/main.cpp)
troupe_example(reinforcement reinforcement/main.cpp)
foreach(program bank halo_exchange monte_carlo order publish_subscribe tree_reduction warehouse word_count)
  troupe_example(${program} programs/${program}.cpp)
  target_compile_options(${program} PRIVATE ${TROUPE_LIGHT_OPTIONS})
endforeach()
troupe_example(bank_new programs/bank.cpp)
target_compile_options(bank_new PRIVATE ${TROUPE_LIGHT_OPTIONS} -DNEW_BUILD)

add_library(digits_dataset OBJECT digits/dataset.cpp)
target_link_libraries(digits_dataset PUBLIC troupe::troupe TBB::tbb ZLIB::ZLIB)
troupe_example(digits digits/main.cpp digits/network.cpp)
target_link_libraries(digits PRIVATE troupe::serve troupe::train digits_dataset)
troupe_paths(digits "kDigitsFile=${CMAKE_CURRENT_SOURCE_DIR}/data/digits.csv.gz")

troupe_example(sweep_digits sweep_digits/main.cpp sweep_digits/perceptron.cpp)
target_link_libraries(sweep_digits PRIVATE troupe::serve troupe::sweep digits_dataset)
troupe_paths(sweep_digits "kDigitsFile=${CMAKE_CURRENT_SOURCE_DIR}/data/digits.csv.gz")
troupe_example(pbt_digits sweep_digits/pbt.cpp sweep_digits/perceptron.cpp)
target_link_libraries(pbt_digits PRIVATE troupe::serve troupe::sweep digits_dataset)
troupe_paths(pbt_digits "kDigitsFile=${CMAKE_CURRENT_SOURCE_DIR}/data/digits.csv.gz")
if(TROUPE_SANITIZE STREQUAL "thread")  # Instrumenting this single-threaded arithmetic would dominate the tests that train.
  set_source_files_properties(digits/network.cpp sweep_digits/perceptron.cpp PROPERTIES
                              COMPILE_OPTIONS -fno-sanitize=thread SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
elseif(CMAKE_BUILD_TYPE MATCHES "Rel" AND NOT TROUPE_SANITIZE)  # This vectorizes the loops without changing their results.
  set_source_files_properties(digits/network.cpp sweep_digits/perceptron.cpp PROPERTIES COMPILE_OPTIONS -O3)
endif()

if(TROUPE_HAS_TORCH)
  # It spends its time in libtorch, so it needs no optimization.
  troupe_test_program(conv SOURCES conv/main.cpp DEPENDS troupe_torch troupe_train digits_dataset)
  troupe_paths(conv "kDigitsFile=${CMAKE_CURRENT_SOURCE_DIR}/data/digits.csv.gz")
endif()
