# Like a program with libtorch, it is linked with cuDNN and NVRTC, but not with the parts that they load later.
cmake_minimum_required(VERSION 4.4)
project(cuda_libraries CXX)
find_package(Troupe REQUIRED)
file(GLOB libraries ${TROUPE_TORCH_DIR}/../nvidia/*/lib/libcudnn.so.* ${TROUPE_TORCH_DIR}/../nvidia/*/lib/libnvrtc.so.*)
add_executable(cuda_libraries main.cpp)
target_compile_options(cuda_libraries PRIVATE -O0 -Wall -Wextra)
target_link_libraries(cuda_libraries PRIVATE troupe::troupe ${libraries})
