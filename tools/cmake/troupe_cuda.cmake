# GPU support. It needs only the headers of CUDA and NCCL, because the libraries are opened at run time. The headers come
# from TROUPE_CUDA_WHEELS if that is set, otherwise from a toolkit, and otherwise from NVIDIA's wheels: those in
# CMAKE_PREFIX_PATH, where pip puts build requirements, or those that tools/lib/gpu_headers has installed.
troupe_optional_part(TROUPE_CUDA)
set(TROUPE_CUDA_WHEELS "" CACHE PATH "Directory in which NVIDIA's header wheels are installed; it is used instead of a toolkit")

# troupe_find_gpu_header(VARIABLE HEADER WHEEL_DIRECTORY TOOLKIT_DIRECTORY…)
function(troupe_find_gpu_header variable header in_wheel)
  if(${variable} AND (TROUPE_CUDA_WHEELS OR NOT EXISTS ${${variable}}/${header}))
    unset(${variable} CACHE)
  endif()
  set(wheels ${TROUPE_CUDA_WHEELS})
  if(NOT wheels)
    find_path(${variable} ${header} HINTS ${ARGN})
    set(wheels ${CMAKE_PREFIX_PATH} $ENV{XDG_CACHE_HOME}/troupe/cuda $ENV{HOME}/.cache/troupe/cuda)
  endif()
  list(TRANSFORM wheels APPEND /nvidia/${in_wheel}/include)
  find_path(${variable} ${header} PATHS ${wheels} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
  if(NOT ${variable})
    # The next build configures again if the header has been installed since.
    foreach(directory ${ARGN} ${wheels})
      file(GLOB unused CONFIGURE_DEPENDS ${directory}/${header})
    endforeach()
  endif()
endfunction()

set(TROUPE_HAS_CUDA OFF)
if(TROUPE_CUDA)
  troupe_find_gpu_header(CUDA_INCLUDE cuda_runtime_api.h cu13 $ENV{CUDA_HOME}/include /usr/local/cuda/include)
  troupe_find_gpu_header(NCCL_INCLUDE nccl.h nccl $ENV{NCCL_HOME}/include $ENV{CUDA_HOME}/include /usr/local/cuda/include)
  if(CUDA_INCLUDE AND NCCL_INCLUDE)
    set(TROUPE_HAS_CUDA ON)
  else()
    troupe_part_is_missing(TROUPE_CUDA "cuda_runtime_api.h (${CUDA_INCLUDE}) or nccl.h (${NCCL_INCLUDE}) was not found: "
                           "run tools/lib/gpu_headers, which downloads them from PyPI, set CUDA_HOME and NCCL_HOME")
  endif()
endif()
message(STATUS "CUDA: ${TROUPE_HAS_CUDA}")
