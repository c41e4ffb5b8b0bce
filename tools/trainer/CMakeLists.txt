# The program behind `troupe train`. It is a separate project, because it is built with the libtorch of a PyTorch wheel.
# tools/install-trainer builds it for a source directory, and make_wheel for pip.
#
# Only the ranks load libtorch, each from its node's Python environment. The model is therefore a module, which the program
# contains, so that it reaches other nodes.
cmake_minimum_required(VERSION 4.4)
project(troupe_trainer CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # There are no modules, and the scan would preprocess every file again.
find_package(Troupe REQUIRED)
troupe_find_libtorch()
if(NOT TROUPE_TORCH_LIBRARIES)
  message(FATAL_ERROR "The trainer requires libtorch. Set TROUPE_TORCH_DIR to the directory of libtorch or of the torch wheel.")
endif()
add_compile_options(-Wall -Wextra)

# libtorch.so of a CUDA build loads libtorch_cuda.so itself, so the module also works with a build without CUDA.
list(FILTER TROUPE_TORCH_LIBRARIES EXCLUDE REGEX "libtorch_cuda")
add_library(libtorch INTERFACE)
troupe_use_libtorch(libtorch)
# The module takes Troupe's functions from the program, so it gets only the headers.
add_library(model MODULE model.cpp)
target_link_libraries(model PRIVATE libtorch)
set_target_properties(model PROPERTIES SKIP_BUILD_RPATH ON)
if(TROUPE_TOOLCHAIN)  # Its compiler adds its own library directory.
  add_custom_command(TARGET model POST_BUILD COMMAND ${TROUPE_TOOLCHAIN}/bin/patchelf --remove-rpath $<TARGET_FILE:model>)
endif()
foreach(library troupe::finetune troupe::torch)
  target_include_directories(model SYSTEM PRIVATE $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
  foreach(property COMPILE_DEFINITIONS COMPILE_OPTIONS COMPILE_FEATURES)
    set_property(TARGET model APPEND PROPERTY ${property} $<TARGET_PROPERTY:${library},INTERFACE_${property}>)
  endforeach()
endforeach()

set(needed ${CMAKE_CURRENT_BINARY_DIR}/needed_symbols)
add_custom_command(OUTPUT ${needed} DEPENDS model VERBATIM
                   COMMAND sh -c "\"$0\" -D -u -j \"$1\" | sed -n '/@/d; s/^/-u /p' | grep -E 'troupe|capnp|2kj' >\"$2\"" ${CMAKE_NM} $<TARGET_FILE:model> ${needed})

add_executable(troupe-train libtorch.cpp main.cpp rank_model.cpp)
set_target_properties(troupe-train PROPERTIES ENABLE_EXPORTS ON LINK_DEPENDS ${needed})
set_source_files_properties(rank_model.cpp PROPERTIES OBJECT_DEPENDS ${needed})
set_source_files_properties(rank_model.cpp PROPERTIES COMPILE_DEFINITIONS TROUPE_MODEL_MODULE="$<TARGET_FILE:model>")
target_include_directories(troupe-train SYSTEM PRIVATE ${TORCH_INCLUDE} ${TORCH_INCLUDE}/torch/csrc/api/include)
target_compile_options(troupe-train PRIVATE -Wno-missing-field-initializers)
target_link_options(troupe-train PRIVATE -Wl,@${needed})
target_link_libraries(troupe-train PRIVATE troupe::finetune ${CMAKE_DL_LIBS})
