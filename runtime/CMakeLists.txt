file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
if(TROUPE_HAS_CUDA)
  list(FILTER sources EXCLUDE REGEX "(group|device)/cuda/absent\\.cpp$")
else()
  list(FILTER sources EXCLUDE REGEX "(group|device)/cuda/(nccl|cuda)_[a-z]*\\.cpp$")
endif()
troupe_embed_python(PYTHON_FILES supervisor/python)
configure_file(supervisor/requirements_module.cpp.in requirements_module.cpp @ONLY)
troupe_library(troupe_runtime SOURCES ${sources} ${CMAKE_CURRENT_BINARY_DIR}/requirements_module.cpp
               DEPENDS troupe_core PRIVATE ${DW_LIBRARY} dl ZLIB::ZLIB)
# Otherwise each forked worker would look up the same symbols again.
target_link_options(troupe_runtime INTERFACE LINKER:-z,now)
# Not every compiler adds a build ID. A program without one hashes its whole executable whenever it starts.
target_link_options(troupe_runtime INTERFACE LINKER:--build-id)
# Loops over elements are worth it.
set_source_files_properties(group/reduce_op.cpp PROPERTIES COMPILE_OPTIONS "-O3")
if(TROUPE_HAS_CUDA)
  # Headers only: the libraries are opened when they are needed.
  set_source_files_properties(group/cuda/nccl_path.cpp group/cuda/nccl_library.cpp device/cuda/cuda_library.cpp
    group/cuda/nccl_end.cpp group/cuda/nccl_inventory.cpp device/cuda/cuda_driver.cpp PROPERTIES
    COMPILE_OPTIONS "-isystem;${CUDA_INCLUDE};-isystem;${NCCL_INCLUDE}" SKIP_PRECOMPILE_HEADERS ON)
endif()
troupe_batch(troupe_runtime calls FILES call/* lane/*)
troupe_batch(troupe_runtime waits LIGHT FILES waits/* EXCEPT waits/thread_waits.cpp waits/program_threads.cpp)  # Job clients link those.
troupe_batch(troupe_runtime state FILES device/* durable/* objects/transfer/* objects/shared_tensors.cpp
             EXCEPT durable/journal_file.cpp)
troupe_batch(troupe_runtime objects FILES objects/*)
troupe_batch(troupe_runtime group FILES group/* EXCEPT group/check.cpp)
troupe_batch(troupe_runtime worker LIGHT FILES worker/* process/store_journal.cpp)
troupe_batch(troupe_runtime process LIGHT FILES process/*)
troupe_batch(troupe_runtime tasks LIGHT FILES agent/tasks/* agent/program_* agent/stage_* agent/job.cpp)
troupe_batch(troupe_runtime supervisor LIGHT FILES supervisor/* EXCEPT supervisor/submitter.cpp)  # Job clients link that.
troupe_batch(troupe_runtime environment LIGHT FILES environment/*)
troupe_batch(troupe_runtime slurm LIGHT FILES slurm/*)
troupe_batch(troupe_runtime agent LIGHT FILES agent/*)
