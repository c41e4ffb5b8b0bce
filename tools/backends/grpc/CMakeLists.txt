# troupe-grpc.so: the module that a gateway loads for --grpc-port. Everything else builds without gRPC.
troupe_optional_part(TROUPE_GRPC)
if(NOT TROUPE_GRPC)
  return()
endif()
# pkg_check_modules would take 20 seconds, because Debian's pkg-config follows every path through the packages of Abseil.
cmake_pkg_config(IMPORT grpc++ QUIET)
cmake_pkg_config(IMPORT protobuf QUIET)
find_program(PROTOC protoc)
find_program(GRPC_PLUGIN grpc_cpp_plugin)
if(NOT (PKGCONFIG_grpc++_FOUND AND PKGCONFIG_protobuf_FOUND AND PROTOC AND GRPC_PLUGIN))
  troupe_part_is_missing(TROUPE_GRPC "gRPC was not found: install libgrpc++-dev, libprotobuf-dev and protobuf-compiler-grpc")
  return()
endif()
message(STATUS "gRPC: ON")

set(generated ${CMAKE_CURRENT_BINARY_DIR}/inference.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/inference.grpc.pb.cc)
add_custom_command(
  OUTPUT ${generated} inference.pb.h inference.grpc.pb.h
  COMMAND ${PROTOC} --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=. --grpc_out=. --plugin=protoc-gen-grpc=${GRPC_PLUGIN}
          inference.proto
  DEPENDS inference.proto)
set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS "-w;-O1;-g0")
add_library(troupe-grpc MODULE server.cpp translation.cpp ${generated})
troupe_batch(troupe-grpc service FILES *)
target_include_directories(troupe-grpc PRIVATE ${troupe_SOURCE_DIR})
target_include_directories(troupe-grpc SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR} ${NLOHMANN_INCLUDE})
target_link_libraries(troupe-grpc PRIVATE @foreign_pkgcfg::grpc++ @foreign_pkgcfg::protobuf)
set_target_properties(troupe-grpc PROPERTIES PREFIX "" CXX_VISIBILITY_PRESET hidden
                      LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
if(TROUPE_INSTALL)
  install(TARGETS troupe-grpc LIBRARY DESTINATION lib/troupe COMPONENT backends OPTIONAL)
endif()
