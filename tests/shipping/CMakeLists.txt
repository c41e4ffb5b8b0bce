# The test copies the program and one build of its library into a directory that only one host has.
foreach(answer 41 42)
  add_library(answer_${answer} SHARED answer.cpp)
  target_compile_definitions(answer_${answer} PRIVATE ANSWER=${answer})
  set_target_properties(answer_${answer} PROPERTIES OUTPUT_NAME answer
                        LIBRARY_OUTPUT_DIRECTORY ${troupe_BINARY_DIR}/bin/answer_${answer})
endforeach()
troupe_test_program(shipped SOURCES shipped.cpp DEPENDS answer_42 troupe_serve troupe_sweep troupe_train resolv)
set_target_properties(shipped PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN/lib")
# A node overrides an outdated library with LD_LIBRARY_PATH, which precedes RUNPATH. Some linkers write RPATH by default.
target_link_options(shipped PRIVATE LINKER:--enable-new-dtags)
add_dependencies(shipped answer_41)
troupe_script_tests(Shipping shipping LABELS shipping NEEDS shipped TESTS Programs)
troupe_script_tests(Shipping shipping LABELS shipping jobs serve sweep NEEDS watched TESTS Files)
