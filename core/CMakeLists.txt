troupe_schemas(troupe_protocol common.capnp call.capnp cluster.capnp blobs.capnp objects.capnp store.capnp fleet.capnp
               telemetry.capnp jobs.capnp users.capnp)
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
troupe_library(troupe_core SOURCES ${sources}
  DEPENDS troupe_protocol Threads::Threads
  PRIVATE OpenSSL::SSL OpenSSL::Crypto spdlog::spdlog fmt::fmt ZLIB::ZLIB dl)
target_compile_features(troupe_core PUBLIC cxx_std_20)
target_include_directories(troupe_core SYSTEM PUBLIC ${ASIO_INCLUDE} ${CEREAL_INCLUDE} ${XXHASH_INCLUDE}
                           $<BUILD_INTERFACE:${PFR_INCLUDE}>)  # installations have it among our own headers
target_include_directories(troupe_core SYSTEM PRIVATE ${DLPACK_INCLUDE} ${NLOHMANN_INCLUDE})
target_compile_definitions(troupe_core PUBLIC ASIO_STANDALONE ASIO_NO_DEPRECATED
  # Otherwise Asio chooses its allocator by which standard headers came before it, differently in each file.
  ASIO_DISABLE_STD_ALIGNED_ALLOC)
set_source_files_properties(base/version.cpp PROPERTIES COMPILE_DEFINITIONS TROUPE_VERSION="${troupe_VERSION}"
                            SKIP_PRECOMPILE_HEADERS ON)
troupe_batches(troupe_core)
