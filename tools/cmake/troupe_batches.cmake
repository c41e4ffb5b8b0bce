# Unity builds. Source files are short, and most of their compile time goes to the templates that their neighbors use
# too, so each library lists groups of files that are compiled as one unit. CMake's UNITY_BUILD is not used, because it
# writes the path of the clone into its files, which keeps other clones from finding them in ccache.
option(TROUPE_BATCHES "Compile the listed groups of source files as one unit each" ON)

# troupe_batch(TARGET NAME [LIGHT] [GENERATED] FILES PATTERN… [EXCEPT PATTERN…])
#
# Compiles the sources of TARGET that match a pattern as one unit. Patterns are relative to the current directory. In
# them, `*` matches any text including `/`, and `[a-k]` one letter. A file belongs to the first batch that matches it. A
# file that matches none, or that has compiler flags of its own, is compiled alone.
#
# LIGHT is for code that no benchmark depends on; see TROUPE_LIGHT_OPTIONS. GENERATED is for a target whose sources
# are in the build directory; without it, generated files match no pattern.
#
# The files of a batch see each other's private names. tools/lint reports a file that uses one of them by accident.
# Resolve a clash by renaming, or use EXCEPT if tools/lib/lint_exempt lists both files.
function(troupe_batch target name)
  cmake_parse_arguments(ARG "LIGHT;GENERATED" "" "FILES;EXCEPT" ${ARGN})
  foreach(kind FILES EXCEPT)
    list(TRANSFORM ARG_${kind} REPLACE "([.+])" "[\\1]")
    list(TRANSFORM ARG_${kind} REPLACE "\\*" ".*")
    list(JOIN ARG_${kind} "|" ${kind}_regex)
  endforeach()
  get_target_property(sources ${target} SOURCES)
  get_property(assigned TARGET ${target} PROPERTY TROUPE_BATCHED_SOURCES)
  set(tree SOURCE)
  if(ARG_GENERATED)
    set(tree BINARY)
  endif()
  set(members "")
  set(text "")
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source OUTPUT_VARIABLE path)
    cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${CMAKE_CURRENT_${tree}_DIR} OUTPUT_VARIABLE relative)
    if(NOT relative MATCHES "^(${FILES_regex})$" OR relative MATCHES "^(${EXCEPT_regex})$")
      continue()  # Only the sources that match need their properties looked up.
    endif()
    cmake_path(IS_PREFIX troupe_BINARY_DIR ${path} is_generated)
    get_source_file_property(options ${source} COMPILE_OPTIONS)
    get_source_file_property(definitions ${source} COMPILE_DEFINITIONS)
    if((ARG_GENERATED OR NOT is_generated) AND NOT (options OR definitions OR source IN_LIST assigned))
      list(APPEND members ${source})
      file(RELATIVE_PATH relative ${troupe_${tree}_DIR} ${path})
      string(APPEND text "#include \"${relative}\"\n")
    endif()
  endforeach()
  if(NOT members)
    message(FATAL_ERROR "The batch ${name} of ${target} matches no source file")
  endif()
  set_property(TARGET ${target} APPEND PROPERTY TROUPE_BATCHED_SOURCES ${members})
  set(units ${members})
  if(TROUPE_BATCHES)
    set(units ${CMAKE_CURRENT_BINARY_DIR}/batches/${target}/${name}.cpp)
    file(CONFIGURE OUTPUT ${units} CONTENT "${text}")
    list(REMOVE_ITEM sources ${members})
    set_property(TARGET ${target} PROPERTY SOURCES ${sources} ${units})
    target_include_directories(${target} PRIVATE ${troupe_${tree}_DIR})
    # g++ treats the included sources as headers.
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)
  endif()
  if(ARG_LIGHT)
    set_property(SOURCE ${units} APPEND PROPERTY COMPILE_OPTIONS ${TROUPE_LIGHT_OPTIONS})
  endif()
endfunction()
