# test_gpu and gpu_check need GPUs, real or emulated. tools/gpu-check builds and runs them.
if(TROUPE_HAS_CUDA)
  troupe_gtest_program(test_gpu DEPENDS troupe_runtime
                       FILES gpu_test.cpp device_test.cpp ${troupe_SOURCE_DIR}/tests/unit/runtime/group/world.cpp
                             ${troupe_SOURCE_DIR}/tests/unit/runtime/group/any_device.cpp)
  target_compile_options(test_gpu PRIVATE "SHELL:-isystem ${CUDA_INCLUDE}" "SHELL:-isystem ${NCCL_INCLUDE}")
  find_program(NVCC nvcc HINTS $ENV{CUDA_HOME}/bin /usr/local/cuda/bin)
  if(NVCC)
    # CUDA is no language of the project: the one kernel is compiled by hand.
    add_custom_command(OUTPUT ${troupe_BINARY_DIR}/bin/libgpu_kernel.so
      COMMAND ${NVCC} -shared -Xcompiler -fPIC -O2 -arch=all-major -o ${troupe_BINARY_DIR}/bin/libgpu_kernel.so
              ${CMAKE_CURRENT_SOURCE_DIR}/kernel.cu
      DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/kernel.cu COMMENT "nvcc kernel.cu")
    add_custom_target(gpu_kernel DEPENDS ${troupe_BINARY_DIR}/bin/libgpu_kernel.so)
    target_compile_definitions(test_gpu PRIVATE TROUPE_GPU_KERNEL="${troupe_BINARY_DIR}/bin/libgpu_kernel.so")
  endif()
  file(GLOB check_sources CONFIGURE_DEPENDS check/*.cpp)
  add_executable(gpu_check ${check_sources})
  target_link_libraries(gpu_check PRIVATE troupe_actors)
  target_compile_options(gpu_check PRIVATE ${TROUPE_BUSY_TEST_OPTIONS})  # It measures bandwidth.
  troupe_batch(gpu_check all FILES *)

  add_subdirectory(emulator)
  troupe_gtest_program(test_gpu_emulator FILES emulator_test.cpp
                       DEPENDS emulated_cuda emulated_cudart_13 emulated_nccl emulated_nvml)
  target_include_directories(test_gpu_emulator PRIVATE ${troupe_SOURCE_DIR})
  troupe_gtests(test_gpu_emulator gpu)
  file(GLOB case_sources CONFIGURE_DEPENDS cases/*.cpp)
  troupe_test_program(gpu_cases SOURCES ${case_sources} DEPENDS troupe_actors)
  target_link_options(gpu_cases PRIVATE LINKER:--export-dynamic-symbol=aoti_torch_get_current_cuda_stream)
  troupe_batch(gpu_cases all FILES *)
  foreach(target test_unit_runtime probe test_gpu gpu_cases)
    add_dependencies(${target} gpu_emulator)
  endforeach()

  foreach(suite Actors Check Doctor Libraries TwoHosts)
    troupe_test(GpuCluster.${suite} LABELS gpu NEEDS troupe gpu_cases gpu_check probe test_gpu TIMEOUT ${chaos_limit}
                COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/cluster_test.py ${suite})
  endforeach()
endif()
