# Sets TROUPE_COMPILER_PROBLEM unless the compiler can build Troupe or a program that links it.
set(TROUPE_COMPILER_PROBLEM "")
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  set(TROUPE_COMPILER_PROBLEM
      "Troupe needs GCC 16, got ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}: set CXX to that compiler")
endif()
