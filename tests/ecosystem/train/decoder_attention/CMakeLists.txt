# Runs the attention of the decoder library on the emulated device.
cmake_minimum_required(VERSION 4.4)
project(decoder_attention CXX)
find_package(Troupe REQUIRED)
set(top ${CMAKE_CURRENT_SOURCE_DIR}/../../../..)
add_executable(decoder_attention main.cpp ${top}/tests/train/torch/emulated_device.cpp)
target_compile_options(decoder_attention PRIVATE -O0 -Wall -Wextra -idirafter ${top})
target_link_libraries(decoder_attention PRIVATE troupe::finetune troupe::torch)
