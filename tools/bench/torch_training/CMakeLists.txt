# tools/bench/train_torch builds this project with the libtorch of the PyTorch that it is compared with.
cmake_minimum_required(VERSION 4.4)
project(torch_training CXX)
find_package(Troupe REQUIRED)
add_executable(torch_training main.cpp)
target_link_libraries(torch_training PRIVATE troupe::train troupe::torch)
