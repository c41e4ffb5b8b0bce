troupe_schemas(troupe_protocol common.capnp call.capnp cluster.capnp blobs.capnp objects.capnp store.capnp fleet.capnp
               telemetry.capnp jobs.capnp users.capnp backup.capnp remote_store.capnp waits.capnp)
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
troupe_library(troupe_core SOURCES ${sources}
  DEPENDS troupe_protocol Threads::Threads
  PRIVATE OpenSSL::SSL OpenSSL::Crypto spdlog::spdlog fmt::fmt ZLIB::ZLIB dl ${DW_LIBRARY} ${PUGIXML_LIBRARY}
          ${UTF8PROC_LIBRARY})
target_compile_features(troupe_core PUBLIC cxx_std_23)
target_include_directories(troupe_core SYSTEM PUBLIC ${TROUPE_PUBLIC_INCLUDES}
                           $<BUILD_INTERFACE:${PFR_INCLUDE}>)  # installations have it among our own headers
target_include_directories(troupe_core SYSTEM PRIVATE ${DLPACK_INCLUDE} ${NLOHMANN_INCLUDE} ${PUGIXML_INCLUDE} ${UTF8PROC_INCLUDE})
target_compile_definitions(troupe_core PUBLIC ${TROUPE_ASIO_DEFINITIONS})
set_source_files_properties(base/version.cpp PROPERTIES COMPILE_DEFINITIONS TROUPE_VERSION="${troupe_VERSION}"
                            SKIP_PRECOMPILE_HEADERS ON)
troupe_batch(troupe_core data FILES base/* codec/* link/* telemetry/* tensor/* text/*
             EXCEPT codec/json_instances.cpp)  # Programs that read no JSON do not link it.
troupe_batch(troupe_core control FILES auth/* control/*)
troupe_batch(troupe_core http FILES http/*)
troupe_batch(troupe_core system LIGHT FILES cluster/* config/* os/* programs/*)
troupe_batch(troupe_core blobs LIGHT FILES blobs/* s3/*)
