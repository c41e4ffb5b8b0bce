# emulator_library(TARGET NAME VERSION SOURCES…) builds lib<NAME>.so.<VERSION>.
function(emulator_library target name version)
  add_library(${target} SHARED ${ARGN})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} SUFFIX .so.${version} BUILD_RPATH_USE_ORIGIN ON INSTALL_RPATH $ORIGIN
                                             LIBRARY_OUTPUT_DIRECTORY ${troupe_BINARY_DIR}/bin/gpu_emulator)
  target_include_directories(${target} PRIVATE ${troupe_SOURCE_DIR})
  target_include_directories(${target} SYSTEM PUBLIC ${CUDA_INCLUDE} ${NCCL_INCLUDE})
  # The emulator's threads are never joined, so its libraries must stay loaded.
  target_link_options(${target} PRIVATE LINKER:-z,nodelete)
  if(NOT target STREQUAL "emulated_cuda")
    target_link_libraries(${target} PRIVATE emulated_cuda)
  endif()
  add_dependencies(gpu_emulator ${target})
  # `troupe gpu-check --emulate` looks in these directories. The system's loader must not.
  install(TARGETS ${target} LIBRARY DESTINATION troupe/bin/gpu_emulator COMPONENT wheel EXCLUDE_FROM_ALL)
  install(TARGETS ${target} LIBRARY DESTINATION lib/troupe/gpu_emulator COMPONENT emulator EXCLUDE_FROM_ALL)
endfunction()

add_compile_options(${TROUPE_LIGHT_OPTIONS})
add_custom_target(gpu_emulator)
emulator_library(emulated_cuda cuda 1 context.cpp driver_api.cpp machine.cpp memory.cpp streams.cpp)
troupe_batch(emulated_cuda all FILES *)
foreach(major 12 13)
  emulator_library(emulated_cudart_${major} cudart ${major} runtime_api.cpp)
  target_compile_definitions(emulated_cudart_${major} PRIVATE RUNTIME_VERSION=${major}000)
endforeach()
emulator_library(emulated_nccl nccl 2 nccl_api.cpp nccl_bootstrap.cpp nccl_communicator.cpp nccl_launch_order.cpp
                 nccl_operations.cpp nccl_proxy.cpp)
troupe_batch(emulated_nccl all FILES *)
emulator_library(emulated_nvml nvidia-ml 1 nvml_api.cpp)
