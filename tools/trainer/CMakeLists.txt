# The program behind `troupe train`. It is a separate project, because it is built with the libtorch of a PyTorch wheel.
# tools/install-trainer builds it.
cmake_minimum_required(VERSION 3.20)
project(troupe_trainer CXX)
find_package(Troupe REQUIRED)
add_executable(troupe-train main.cpp)
target_compile_options(troupe-train PRIVATE -Wall -Wextra)
target_link_libraries(troupe-train PRIVATE troupe::finetune troupe::torch)
