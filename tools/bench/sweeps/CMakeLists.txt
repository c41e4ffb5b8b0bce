# For sweep_quality and compare.py.
add_executable(ask_and_tell ask_and_tell.cpp)
target_link_libraries(ask_and_tell PRIVATE troupe_sweep)
add_dependencies(troupe-bench ask_and_tell)
file(CREATE_LINK ${troupe_SOURCE_DIR}/tools/bench/sweep_quality ${troupe_BINARY_DIR}/bin/sweep_quality SYMBOLIC)
