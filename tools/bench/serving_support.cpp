#include "tools/bench/serving_support.h"

#include <troupe/program.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <thread>

namespace troupe::bench {
namespace {

double microseconds(const char* text) {
  double number = 0;
  char unit[8] = "";
  std::sscanf(text, "%lf%7s", &number, unit);
  return number * (unit[0] == 'u' ? 1 : unit[0] == 'm' ? 1e3 : 1e6);
}

serve::GatewayOptions any_port() {
  serve::GatewayOptions out;
  out.port = 0;
  return out;
}

}  // namespace

ServeDirectory::ServeDirectory()
    : directory_((std::filesystem::temp_directory_path() / "troupe-bench-serve-XXXXXX").string()) {
  if (::mkdtemp(directory_.data()) == nullptr)
    throw std::runtime_error("cannot create a temporary directory");
  ::setenv("TROUPE_BLOBS", (directory_ + "/blobs").c_str(), 1);
}

ServeDirectory::~ServeDirectory() {
  std::error_code none;
  std::filesystem::remove_all(directory_, none);
}

Served::Served(const serve::Deployment& deployment) : gateway_(any_port(), false) {
  if (std::string failure = change(deployment); !failure.empty()) throw std::runtime_error(failure);
}

std::string Served::change(const serve::Deployment& deployment) {
  for (++generation_;; std::this_thread::sleep_for(std::chrono::milliseconds(1))) {
    serve::GatewayView view = gateway_.apply({generation_, {deployment}});
    if (!view.deployments[0].failure.empty() || (view.deployments[0].is_live && !view.address.empty()))
      return view.deployments[0].failure;
  }
}

std::string Served::address(const std::string& model) const {
  return gateway_.view().address + "/v2/models/" + model + "/infer";
}

std::string output_of(std::vector<std::string> command) {
  std::string name = command.front();
  ChildProgram program({.command = std::move(command)});
  std::string all;
  while (program.runs(std::chrono::seconds(1), [&](std::string_view text) { all += text; })) {
  }
  if (program.status() != 0) throw std::runtime_error(name + " " + program.ending() + ":\n" + all);
  return all;
}

Answers run_wrk(const std::string& script, const std::string& address, int connections, int seconds,
                int timeout_seconds) {
  std::string all =
      output_of({"wrk", "-t1", "-c" + std::to_string(connections), "-d" + std::to_string(seconds),
                 "--timeout", std::to_string(timeout_seconds) + "s", "--latency", "-s", script, address});
  auto after = [&](const char* key) {
    auto at = all.find(key);
    return at == all.npos ? "0" : all.c_str() + at + std::char_traits<char>::length(key);
  };
  double requests = std::atof(after("Requests/sec:"));
  if (requests == 0) throw std::runtime_error("wrk received no responses:\n" + all);
  // wrk runs up to 100 ms longer than it was asked to, so the rate must come from its own clock.
  double responses = std::atof(all.c_str() + all.rfind('\n', all.find(" requests in ")) + 1);
  double refused = std::atof(after("Non-2xx or 3xx responses:"));
  Answers out{requests * (1 - refused / responses), microseconds(after(" 50%")), microseconds(after(" 99%")),
              0, refused};
  double connect = 0, read = 0, write = 0, timeout = 0;
  if (std::sscanf(after("Socket errors:"), " connect %lf, read %lf, write %lf, timeout %lf", &connect, &read,
                  &write, &timeout) == 4)
    out.lost = connect + read + write + timeout;
  return out;
}

}  // namespace troupe::bench
