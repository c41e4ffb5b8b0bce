# The library in other projects, and what the compiler tells their authors.
set(check ${CMAKE_CURRENT_SOURCE_DIR}/package/check)
troupe_test(Package.Installed LABELS package NEEDS packaged TIMEOUT 3000 COMMAND ${check} installed ${troupe_BINARY_DIR})
if(TROUPE_SANITIZE)
  get_directory_property(sanitizer_flags LINK_OPTIONS)
  list(JOIN sanitizer_flags " " sanitizer_flags)
  # The program is instrumented too, because the linker prefers its copies of the templates that the library uses.
  set_property(TEST Package.Installed APPEND PROPERTY ENVIRONMENT "CXXFLAGS=${sanitizer_flags}")
else()
  # These ways build Troupe again, without this build's sanitizer.
  foreach(name Fetched Vendored)
    string(TOLOWER ${name} way)
    troupe_test(Package.${name}Program LABELS package COMMAND ${check} ${way} ${troupe_BINARY_DIR} --program-only)
    troupe_test(Package.${name} LABELS package slow TIMEOUT 3000 PROPERTIES PROCESSORS 2 RESOURCE_LOCK compiler
                COMMAND ${check} ${way} ${troupe_BINARY_DIR})
  endforeach()
  troupe_test(Package.Portable LABELS package slow NEEDS troupe hello compatibility_programs TIMEOUT 5400
              PROPERTIES PROCESSORS 2 RESOURCE_LOCK compiler
              COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/package/portable_test.py)
  troupe_test(Package.Dependencies LABELS package COMMAND ${python_with_programs} ${CMAKE_CURRENT_SOURCE_DIR}/package/dependencies_test.py)
  if(TROUPE_INSTALL AND NOT TROUPE_TOOLCHAIN)
    troupe_test(Package.Contents LABELS package NEEDS packaged
                COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/contents ${troupe_BINARY_DIR})
  endif()
endif()

add_library(older_program OBJECT package/older_program.cpp package/description_in_namespace.cpp)  # They must compile.
target_link_libraries(older_program PRIVATE troupe_actors)

# troupe_diagnostic_test(NAME FILE MESSAGE): compiling the file must print the message.
function(troupe_diagnostic_test name file message)
  troupe_test(Diagnostics.${name} LABELS actors NEEDS troupe_protocol TIMEOUT ${short_limit}
              PROPERTIES PASS_REGULAR_EXPRESSION "${message}"
              COMMAND ${CMAKE_CXX_COMPILER} -std=c++23 -fsyntax-only -I${troupe_SOURCE_DIR}/actors -I${troupe_SOURCE_DIR}
                      -I${troupe_BINARY_DIR} -idirafter ${PFR_INCLUDE} ${CMAKE_CURRENT_SOURCE_DIR}/package/${file})
endfunction()
troupe_diagnostic_test(NamesOfTroupesOwn own_names.cpp "Troupe has a class of this name too: write yours with leading colons")
troupe_diagnostic_test(NoConversionBesideAFuture no_conversion.cpp "an argument does not convert to the parameter")
troupe_test(Diagnostics.ClassesOfEveryPublicName LABELS actors NEEDS troupe_protocol TIMEOUT ${short_limit}
            COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/every_name.py ${CMAKE_CXX_COMPILER} ${troupe_SOURCE_DIR}
                    ${troupe_BINARY_DIR} ${PFR_INCLUDE})
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  troupe_test(Diagnostics.RefusedValues LABELS actors NEEDS troupe_protocol
              COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/refused_values_test.py ${CMAKE_CXX_COMPILER} -I${troupe_SOURCE_DIR}/actors
                      -I${troupe_SOURCE_DIR} -I${troupe_BINARY_DIR} -idirafter ${PFR_INCLUDE})
endif()
