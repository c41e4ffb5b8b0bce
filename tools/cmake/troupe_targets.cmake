include(GNUInstallDirs)

# troupe_includes(NAME FOLDERS…): of this build's users; those of an installation have one folder for all. The warnings
# that another project asks for are for its own files.
function(troupe_includes name)
  set(system "")
  if(NOT PROJECT_IS_TOP_LEVEL)
    set(system SYSTEM)
  endif()
  target_include_directories(${name} ${system} PUBLIC "$<BUILD_INTERFACE:${ARGN}>"
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/troupe>)
endfunction()

# troupe_library(NAME SOURCES … DEPENDS …): one layer of the house, a static library.
function(troupe_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS;PRIVATE" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  troupe_includes(${name} ${troupe_SOURCE_DIR} ${troupe_BINARY_DIR})
  target_link_libraries(${name} PUBLIC ${ARG_DEPENDS} PRIVATE ${ARG_PRIVATE})
  troupe_use_precompiled(troupe_precompiled ${name})
endfunction()

# troupe_public_library(NAME SOURCE…): the static library troupe_NAME, which users link as troupe::NAME.
function(troupe_public_library name)
  add_library(troupe_${name} STATIC ${ARGN})
  troupe_includes(troupe_${name} ${troupe_SOURCE_DIR}/actors)
  set_target_properties(troupe_${name} PROPERTIES EXPORT_NAME ${name})
  add_library(troupe::${name} ALIAS troupe_${name})
endfunction()

# troupe_paths(TARGET NAME=PATH…): defines `extern "C" const char NAME[]` in a file of its own. As a macro, a path of this
# clone would keep the whole target out of ccache for every other clone.
function(troupe_paths name)
  list(TRANSFORM ARGN REPLACE "^([A-Za-z]+)=(.*)$" "extern \"C\" const char \\1[] = \"\\2\"" OUTPUT_VARIABLE lines)
  file(GENERATE OUTPUT ${name}_paths.cpp CONTENT "${lines};\n")
  add_library(${name}_paths OBJECT ${CMAKE_CURRENT_BINARY_DIR}/${name}_paths.cpp)
  target_link_libraries(${name} PRIVATE ${name}_paths)
endfunction()

# troupe_schemas(NAME FILES…): generates C++ from Cap'n Proto schemas under core/protocol. Calls marked there
# as cancellable get the annotation of that name from Cap'n Proto 1.0 on; earlier compilers do not know it.
function(troupe_schemas name)
  set(outputs "")
  set(schemas "")
  foreach(file ${ARGN})
    set(source ${troupe_SOURCE_DIR}/core/protocol/${file})
    set(schema ${troupe_BINARY_DIR}/core/protocol/${file})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
    if(CAPNP_VERSION VERSION_LESS 1.0)
      configure_file(${source} ${schema} COPYONLY)
    else()
      file(READ ${source} text)
      string(REPLACE ";  # cancellable" " $Cxx.allowCancellation;  #" text "${text}")
      if(text MATCHES "# *cancellable")
        message(FATAL_ERROR "${source}: a mark does not read ';  # cancellable'")
      endif()
      file(CONFIGURE OUTPUT ${schema} CONTENT "${text}" @ONLY)
    endif()
    list(APPEND schemas ${schema})
  endforeach()
  foreach(file ${ARGN})
    set(cpp ${troupe_BINARY_DIR}/core/protocol/${file}.c++)
    set(header ${troupe_BINARY_DIR}/core/protocol/${file}.h)
    add_custom_command(
      OUTPUT ${cpp} ${header}
      COMMAND ${CAPNP_COMPILER} compile -I${CAPNP_INCLUDEDIR} --src-prefix=${troupe_BINARY_DIR}/core/protocol
              -oc++:${troupe_BINARY_DIR}/core/protocol ${troupe_BINARY_DIR}/core/protocol/${file}
      DEPENDS ${schemas}
      COMMENT "capnp ${file}")
    list(APPEND outputs ${cpp} ${header})
  endforeach()
  add_library(${name} STATIC ${outputs})
  troupe_batch(${name} schemas GENERATED FILES *.c++)
  troupe_includes(${name} ${troupe_BINARY_DIR} ${troupe_SOURCE_DIR})
  target_link_libraries(${name} PUBLIC PkgConfig::CAPNP)
  target_compile_options(${name} PRIVATE -w)
endfunction()

# Target `header_flags`: it is never built. tools/lint compiles headers with its flags, which find every library.
function(troupe_header_flags)
  set(source ${troupe_BINARY_DIR}/header_flags.cpp)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(header_flags OBJECT EXCLUDE_FROM_ALL ${source})
  target_link_libraries(header_flags PRIVATE troupe_actors troupe_gcs troupe_runtime troupe_core)
  target_include_directories(header_flags SYSTEM PRIVATE ${EIGEN_INCLUDE})
  if(TROUPE_HAS_PYTHON)
    target_link_libraries(header_flags PRIVATE troupe_python_headers)
  endif()
  if(TROUPE_HAS_CUDA)
    target_include_directories(header_flags SYSTEM PRIVATE ${CUDA_INCLUDE} ${NCCL_INCLUDE})
  endif()
endfunction()
