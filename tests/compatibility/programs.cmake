# The programs of the compatibility tests. Both this build and the builds of the releases (old_builds.py) include this file.
add_custom_target(compatibility_programs)

function(compatibility_program name)
  add_executable(compatibility_${name} ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/${name}.cpp)
  target_link_libraries(compatibility_${name} PRIVATE ${ARGN})
  target_compile_options(compatibility_${name} PRIVATE -O0)
  add_dependencies(compatibility_programs compatibility_${name})
endfunction()

compatibility_program(accounts troupe_actors)
if(TARGET troupe_train)
  compatibility_program(artifacts troupe_data troupe_serve troupe_train)
endif()
if(NOT COMPATIBILITY_PROGRAMS)
  target_compile_definitions(compatibility_accounts PRIVATE CURRENT_BUILD)
endif()
