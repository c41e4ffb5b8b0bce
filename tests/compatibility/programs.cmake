# The programs of the compatibility tests. README.md shows how a release builds them to write its sample.
option(TROUPE_SAMPLE_WRITER "build the compatibility programs for writing a sample instead of opening one" OFF)
mark_as_advanced(TROUPE_SAMPLE_WRITER)
add_custom_target(compatibility_programs)

function(compatibility_program name source)
  add_executable(compatibility_${name} ${source})
  target_link_libraries(compatibility_${name} PRIVATE ${ARGN})
  target_compile_options(compatibility_${name} PRIVATE -O0)
  add_dependencies(compatibility_programs compatibility_${name})
endfunction()

compatibility_program(accounts ${CMAKE_CURRENT_LIST_DIR}/accounts.cpp troupe_actors)
compatibility_program(artifacts ${CMAKE_CURRENT_LIST_DIR}/artifacts.cpp troupe_data troupe_serve troupe_train)
if(TROUPE_HAS_TORCH)
  compatibility_program(training ${CMAKE_CURRENT_LIST_DIR}/training.cpp troupe_finetune troupe_torch)
endif()
if(TROUPE_HAS_PYTHON AND NOT TROUPE_SANITIZE)
  add_dependencies(compatibility_programs troupe_python)  # libraries.py imports it.
endif()
if(TROUPE_SAMPLE_WRITER)
  # The sample contains this program, so it must be small. A batch of troupe_serve would link the whole runtime, which a model
  # does not use. The program therefore gets its own objects of the few files that it needs.
  set(sources docs/snippets/model.cpp actors/api/errors.cpp actors/serve/model/model.cpp actors/serve/process/run_model.cpp
              actors/serve/protocol/packed_values.cpp actors/serve/protocol/plain.cpp actors/serve/protocol/values.cpp
              actors/serve/process/shared_memory.cpp)
  list(TRANSFORM sources PREPEND ${troupe_SOURCE_DIR}/)
  compatibility_program(model "${sources}" troupe_serve)
  set_target_properties(compatibility_model PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  target_compile_options(compatibility_model PRIVATE -Os)
  # `troupe model push` would also store the compiler's libstdc++ if the program or one of Debian's libraries loaded it.
  target_link_options(compatibility_model PRIVATE -s -static-libstdc++ -static-libgcc
                      LINKER:--disable-new-dtags,-rpath,/usr/lib/x86_64-linux-gnu)
else()
  target_compile_definitions(compatibility_accounts PRIVATE CURRENT_BUILD)
  if(TROUPE_HAS_TORCH)
    troupe_use_precompiled(precompiled_torch compatibility_training)
  endif()
endif()
