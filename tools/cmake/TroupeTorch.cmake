# Finds the libtorch of the project that uses troupe::torch. Troupe's adapter consists of headers, so nothing that
# is installed refers to a particular libtorch.
include_guard(GLOBAL)

# troupe_find_libtorch(): sets TORCH_INCLUDE and TROUPE_TORCH_LIBRARIES, which is empty if there is no libtorch. It
# looks in TROUPE_TORCH_DIR, $TORCH_HOME, CMAKE_PREFIX_PATH and the system's directories, in this order. It does not
# call find_package(Torch), which requires a CUDA compiler for PyPI's wheel, and unneeded packages on Debian.
function(troupe_find_libtorch)
  set(TROUPE_TORCH_DIR "" CACHE PATH "Directory of libtorch or of the torch wheel, which contains include/ and lib/")
  set(header torch/csrc/api/include/torch/torch.h)
  if(TROUPE_TORCH_DIR)
    if(NOT EXISTS ${TROUPE_TORCH_DIR}/include/${header})
      message(FATAL_ERROR "TROUPE_TORCH_DIR must contain include/${header}, got ${TROUPE_TORCH_DIR}")
    endif()
    set(TORCH_INCLUDE ${TROUPE_TORCH_DIR}/include CACHE PATH "Headers of libtorch" FORCE)
  endif()
  # The second suffix is for torch.utils.cmake_prefix_path, and the third for Torch_DIR.
  find_path(TORCH_INCLUDE ${header} HINTS ${Torch_ROOT} ${Torch_DIR} $ENV{TORCH_HOME} ${CMAKE_PREFIX_PATH} ENV CMAKE_PREFIX_PATH
            PATH_SUFFIXES include ../../include ../../../include NO_DEFAULT_PATH)
  find_path(TORCH_INCLUDE ${header})
  set(TROUPE_TORCH_LIBRARIES "" PARENT_SCOPE)
  if(NOT TORCH_INCLUDE)
    return()
  endif()
  # The libraries must belong to these headers.
  get_filename_component(root ${TORCH_INCLUDE} DIRECTORY)
  foreach(directory lib lib/${CMAKE_LIBRARY_ARCHITECTURE} lib64)
    set(prefix ${root}/${directory}/lib)
    if(NOT EXISTS ${prefix}torch_cpu.so)
      continue()
    endif()
    set(libraries ${prefix}torch.so ${prefix}torch_cpu.so ${prefix}c10.so)
    if(EXISTS ${prefix}torch_cuda.so)
      # No symbol of it is used: it registers its kernels when it is loaded.
      list(APPEND libraries "-Wl,--push-state,--no-as-needed,${prefix}torch_cuda.so,--pop-state")
    endif()
    set(config ${root}/share/cmake/Torch/TorchConfig.cmake)
    if(EXISTS ${config})
      file(STRINGS ${config} old_abi REGEX "_GLIBCXX_USE_CXX11_ABI=0")
      if(old_abi)
        message(FATAL_ERROR "The libtorch in ${root} has the pre-C++11 ABI, which Troupe cannot link with. Use a wheel of "
                "PyTorch 2.7 or later, or the cxx11 ABI archive of libtorch.")
      endif()
    endif()
    set(TROUPE_TORCH_LIBRARIES ${libraries} PARENT_SCOPE)
    return()
  endforeach()
endfunction()

# troupe_use_libtorch(TARGET): adds the result of troupe_find_libtorch() to an interface library.
function(troupe_use_libtorch target)
  target_include_directories(${target} SYSTEM INTERFACE ${TORCH_INCLUDE} ${TORCH_INCLUDE}/torch/csrc/api/include)
  target_link_libraries(${target} INTERFACE ${TROUPE_TORCH_LIBRARIES})
endfunction()

# Collects the link libraries of all targets in a directory tree.
function(troupe_collect_links directory result)
  set(links "")
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    get_target_property(private ${target} LINK_LIBRARIES)
    get_target_property(public ${target} INTERFACE_LINK_LIBRARIES)
    list(APPEND links ${private} ${public})
  endforeach()
  get_directory_property(children DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(child ${children})
    troupe_collect_links(${child} more)
    list(APPEND links ${more})
  endforeach()
  set(${result} "${links}" PARENT_SCOPE)
endfunction()

# troupe_choose_libtorch(TARGET): runs when the project has defined all of its targets. Two copies of libtorch crash
# a program before main(), so Troupe looks for one only if the project has not chosen any.
function(troupe_choose_libtorch target)
  troupe_collect_links(${CMAKE_SOURCE_DIR} links)
  if(NOT links MATCHES "(troupe::torch|troupe_torch)(;|>|$)")
    return()
  elseif(TARGET torch)
    target_link_libraries(${target} INTERFACE torch)
  elseif(NOT links MATCHES "(^|;|-l|/lib)(torch|torch_cpu|c10)(\\.so[^;]*)?(;|$)")
    troupe_find_libtorch()
    if(NOT TROUPE_TORCH_LIBRARIES)
      message(FATAL_ERROR "troupe::torch requires libtorch, which was not found. Install libtorch-dev, or set "
              "TROUPE_TORCH_DIR to the directory of libtorch or of the torch wheel.")
    endif()
    message(STATUS "troupe::torch uses the libtorch of ${TORCH_INCLUDE}")
    troupe_use_libtorch(${target})
  endif()
endfunction()
