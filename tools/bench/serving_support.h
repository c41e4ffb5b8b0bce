// Helpers for the serving benchmarks. Thread: one at a time. Errors: std::runtime_error.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/serve/gateway/gateway.h"

namespace troupe::bench {

// A temporary directory for one measurement. It also holds the model registry.
class ServeDirectory {
 public:
  ServeDirectory();
  ~ServeDirectory();
  ServeDirectory(const ServeDirectory&) = delete;
  ServeDirectory& operator=(const ServeDirectory&) = delete;
  std::string path(const char* name) const { return directory_ + "/" + name; }

 private:
  std::string directory_;
};

// A gateway in this process, with one deployment.
class Served {
 public:
  explicit Served(const serve::Deployment& deployment);
  // Returns an empty string when the deployment is live, or the reason why it has failed.
  std::string change(const serve::Deployment& deployment);
  std::string address(const std::string& model) const;

 private:
  serve::Gateway gateway_;
  std::uint64_t generation_ = 0;
};

struct Answers {
  double per_second = 0;          // Successful responses.
  double p50_us = 0, p99_us = 0;  // The latency of all responses.
  double lost = 0;                // Requests without a response.
  double refused = 0;             // Responses with an error status.
};

// Returns the output of a command, and throws if the command fails.
std::string output_of(std::vector<std::string> command);
// A response that takes longer than the timeout counts as lost.
Answers run_wrk(const std::string& script, const std::string& address, int connections, int seconds,
                int timeout_seconds = 2);

// These use the `troupe` command and the current cluster.
double failures_on_a_full_cluster();
double failures_during_drains();

// These take "minilm" or "resnet" (serving_peers/real_models.py), and return rows per second.
double served_rate(const std::string& model);
double bare_rate(const std::string& model);

}  // namespace troupe::bench
