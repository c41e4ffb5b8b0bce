# A user's project that computes logits with the decoder library.
cmake_minimum_required(VERSION 4.4)
project(decoder_logits CXX)
find_package(Troupe REQUIRED)
add_executable(decoder_logits main.cpp)
target_compile_options(decoder_logits PRIVATE -O0 -Wall -Wextra)
target_link_libraries(decoder_logits PRIVATE troupe::finetune troupe::torch)
