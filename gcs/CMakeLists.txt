file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
troupe_library(troupe_gcs SOURCES ${sources} DEPENDS troupe_core PRIVATE PkgConfig::HIREDIS)
target_include_directories(troupe_gcs SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
troupe_batches(troupe_gcs)
