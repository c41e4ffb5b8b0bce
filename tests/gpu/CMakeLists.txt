# These tests run on emulated GPUs.
if(TROUPE_HAS_CUDA)
  troupe_gtest_program(test_gpu_emulator FILES emulator_test.cpp
                       DEPENDS emulated_cuda emulated_cudart_13 emulated_nccl emulated_nvml)
  target_include_directories(test_gpu_emulator PRIVATE ${troupe_SOURCE_DIR})
  troupe_gtests(test_gpu_emulator gpu)
  file(GLOB case_sources CONFIGURE_DEPENDS cases/*.cpp)
  troupe_test_program(gpu_cases SOURCES ${case_sources} DEPENDS troupe_actors)
  target_link_options(gpu_cases PRIVATE LINKER:--export-dynamic-symbol=aoti_torch_get_current_cuda_stream)
  troupe_batch(gpu_cases all FILES *)
  foreach(target test_unit_runtime probe gpu_cases)
    add_dependencies(${target} gpu_emulator)
  endforeach()

  foreach(suite Actors Check Doctor Libraries TwoHosts)
    troupe_test(GpuCluster.${suite} LABELS gpu NEEDS troupe gpu_cases probe TIMEOUT ${chaos_limit}
                COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/cluster_test.py ${suite})
  endforeach()
endif()
troupe_test(GpuCheck.Losses LABELS gpu COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/losses_test.py)
