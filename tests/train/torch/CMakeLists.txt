# torch_trainee as a user's project. tests/ecosystem/train builds it with the libtorch of PyPI.
cmake_minimum_required(VERSION 4.4)
project(torch_trainee CXX)
find_package(Troupe REQUIRED)
add_executable(torch_trainee trainee.cpp emulated_device.cpp)
target_compile_definitions(torch_trainee PRIVATE TROUPE_EMULATED_DEVICE)
target_compile_options(torch_trainee PRIVATE -Wall -Wextra -idirafter ${CMAKE_CURRENT_SOURCE_DIR}/../../..)
target_link_libraries(torch_trainee PRIVATE troupe::train troupe::torch)
