#include "actors/serve/gateway/grpc_server.h"

#include <dlfcn.h>
#include <fmt/core.h>

#include <filesystem>

#include "core/os/process.h"

namespace troupe::serve {
namespace {

// The module is beside the command in a build directory, and in lib/troupe in an installation.
std::string find_grpc_module() {
  std::error_code none;
  auto programs = std::filesystem::path(own_executable()).parent_path();
  for (const auto& directory : {programs, programs.parent_path() / "lib" / "troupe"})
    if (auto path = directory / "troupe-grpc.so"; std::filesystem::exists(path, none)) return path;
  return "";
}

}  // namespace

std::unique_ptr<GrpcServer> start_grpc_server(const GrpcOptions& options, const OnExchange& on_exchange,
                                              std::string& failure) {
  std::string path = find_grpc_module();
  if (path.empty()) {
    failure =
        "--grpc-port: the Troupe on the gateway's node is without gRPC; for a wheel, run `pip install "
        "--find-links DIRECTORY 'troupe-cluster[grpc]'` there, with the directory of Troupe's wheels; for a "
        "build from source, install the development packages of gRPC and Protobuf, and build it again";
    return nullptr;
  }
  // It is never unloaded, because gRPC keeps threads after its last server.
  void* module = ::dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL);
  void* start = module == nullptr ? nullptr : ::dlsym(module, kStartGrpcName);
  if (start == nullptr) {
    failure =
        fmt::format("--grpc-port: cannot load gRPC ({}); install the library that it names", ::dlerror());
    return nullptr;
  }
  std::unique_ptr<GrpcServer> server(reinterpret_cast<StartGrpc*>(start)(options, on_exchange));
  if (!server)
    failure = fmt::format("cannot listen for gRPC on {} port {}; choose another --grpc-port", options.host,
                          options.port);
  return server;
}

}  // namespace troupe::serve
