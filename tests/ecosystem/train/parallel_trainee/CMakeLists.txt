# A user's project that trains the decoder on a device mesh.
cmake_minimum_required(VERSION 4.4)
project(parallel_trainee CXX)
find_package(Troupe REQUIRED)
add_executable(parallel_trainee main.cpp ../../../train/torch/emulated_device.cpp)
target_compile_options(parallel_trainee PRIVATE -O0 -Wall -Wextra -idirafter ${CMAKE_CURRENT_SOURCE_DIR}/../../../..)
target_link_libraries(parallel_trainee PRIVATE troupe::finetune troupe::torch)
