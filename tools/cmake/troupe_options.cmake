# Compiler flags, sanitizers, ccache.
add_compile_options(-Wall -Wextra -Wno-missing-field-initializers -fno-omit-frame-pointer)
# When it optimizes, g++ reports paths that cannot occur: for moved-from variants, for the short form of a string that is
# appended to, for temporaries in one arm of `?:`, and for an insertion into a vector.
add_compile_options(-Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread
                    -Wno-dangling-pointer -Wno-free-nonheap-object)
# What another project wants to be warned of, or to fail for, is in its own files.
if(NOT PROJECT_IS_TOP_LEVEL)
  set(CMAKE_COMPILE_WARNING_AS_ERROR OFF)
  if(CMAKE_CXX_FLAGS MATCHES "-W|-pedantic")
    add_compile_options(-w)
  endif()
endif()
if(NOT PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  add_compile_options(-O2)  # a project without a build type wants a quick library all the same
endif()
# Flags for code that no benchmark depends on, which compiles a third faster with them.
set(TROUPE_LIGHT_OPTIONS "")
if(CMAKE_BUILD_TYPE MATCHES "Rel")
  set(TROUPE_LIGHT_OPTIONS -O1)
  if(NOT TROUPE_SANITIZE)
    # These passes take an eighth of the time at -O1. -Og would save as much, but it also inlines far less.
    list(APPEND TROUPE_LIGHT_OPTIONS -fno-dse -fno-forward-propagate -fno-ipa-modref -fno-ipa-reference
         -fno-move-loop-invariants -fno-thread-jumps -fno-tree-bit-ccp -fno-tree-dominator-opts -fno-tree-dse -fno-tree-fre
         -fno-tree-loop-optimize -fno-tree-pta -fno-tree-sink -fno-tree-slsr)
  endif()
  string(REPLACE "-O3" "-O2" CMAKE_CXX_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")
  string(REPLACE "-g" "-g1" CMAKE_CXX_FLAGS_RELWITHDEBINFO "${CMAKE_CXX_FLAGS_RELWITHDEBINFO}")
  add_link_options(-Wl,--gc-sections)
  add_compile_options(-ffunction-sections -fdata-sections)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # -O2 implies these. Without them, the files at -O1 could not use the precompiled headers of the files at -O2.
    add_compile_options(-munroll-only-small-loops -mvzeroupper)
  endif()
endif()
# By default, g++ collects its garbage several times in each large unit. This value is in KiB.
add_compile_options(--param=ggc-min-heapsize=786432)
# Sanitizers: light optimisation builds in half the time.
if(TROUPE_SANITIZE)
  add_compile_options(-O1)
endif()
# The libraries can be linked into a plugin or a Python extension. Without the second flag, the compiler would not inline
# any function with external linkage.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
add_compile_options(-fno-semantic-interposition)
if(TROUPE_SANITIZE STREQUAL "address")
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=undefined)
  add_link_options(-fsanitize=address,undefined)
  if(PROJECT_IS_TOP_LEVEL)
    # The sanitizers' tables need millions of relocations, which double the startup time of a position-independent program.
    string(APPEND CMAKE_EXE_LINKER_FLAGS " -no-pie")
  endif()
elseif(TROUPE_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
elseif(NOT TROUPE_SANITIZE STREQUAL "")
  message(FATAL_ERROR "TROUPE_SANITIZE is '${TROUPE_SANITIZE}': use address or thread, or leave it empty")
endif()
# Debian's g++ passes these options by default, and other builds of GCC do not. Each process would otherwise hash its files
# at startup to identify them, and load libraries that it does not use. Debian's g++ also omits the second one with a sanitizer,
# whose interceptors would make the linker drop libraries that they call.
add_link_options(-Wl,--build-id)
if(NOT TROUPE_SANITIZE)
  add_link_options(-Wl,--as-needed)
endif()
# A change of the library links some sixty programs again.
find_program(TROUPE_MOLD mold)
if(TROUPE_MOLD AND PROJECT_IS_TOP_LEVEL AND NOT TROUPE_SANITIZE AND NOT TROUPE_TOOLCHAIN)
  set(CMAKE_LINKER_TYPE MOLD)
endif()
find_program(TROUPE_CCACHE ccache)
if(TROUPE_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  add_compile_options(-fpch-preprocess)  # ccache needs it for precompiled headers.
  set(CMAKE_CXX_COMPILER_LAUNCHER sh ${CMAKE_CURRENT_LIST_DIR}/cached_compile ${CMAKE_SOURCE_DIR} ${TROUPE_CCACHE})
endif()
