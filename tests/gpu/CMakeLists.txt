# Tests that need a GPU: skipped where there is none. tools/gpu-check builds and runs them.
if(TROUPE_HAS_CUDA)
  add_executable(test_gpu gpu_test.cpp device_test.cpp ${troupe_SOURCE_DIR}/tests/unit/runtime/group/world.cpp)
  target_link_libraries(test_gpu PRIVATE troupe_runtime GTest::gtest GTest::gtest_main)
  target_compile_options(test_gpu PRIVATE "SHELL:-isystem ${CUDA_INCLUDE}" "SHELL:-isystem ${NCCL_INCLUDE}")
  find_program(NVCC nvcc HINTS $ENV{CUDA_HOME}/bin /usr/local/cuda/bin)
  if(NVCC)
    # CUDA is no language of the project: the one kernel is compiled by hand.
    add_custom_command(OUTPUT ${troupe_BINARY_DIR}/bin/libgpu_kernel.so
      COMMAND ${NVCC} -shared -Xcompiler -fPIC -O2 -arch=${TROUPE_GPU_ARCH} -o ${troupe_BINARY_DIR}/bin/libgpu_kernel.so
              ${CMAKE_CURRENT_SOURCE_DIR}/kernel.cu
      DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/kernel.cu COMMENT "nvcc kernel.cu")
    add_custom_target(gpu_kernel DEPENDS ${troupe_BINARY_DIR}/bin/libgpu_kernel.so)
    target_compile_definitions(test_gpu PRIVATE TROUPE_GPU_KERNEL="${troupe_BINARY_DIR}/bin/libgpu_kernel.so")
  endif()
  gtest_discover_tests(test_gpu DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT ${long_limit} LABELS gpu)
  # This one needs none.
  add_executable(test_cuda_calls calls_test.cpp)
  target_link_libraries(test_cuda_calls PRIVATE troupe_runtime GTest::gtest GTest::gtest_main)
  target_compile_options(test_cuda_calls PRIVATE "SHELL:-isystem ${CUDA_INCLUDE}" "SHELL:-isystem ${NCCL_INCLUDE}")
  gtest_discover_tests(test_cuda_calls DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT ${short_limit})
endif()
