// What the controller and the gateways tell each other. What the controller keeps is written as JSON, so that
// later versions, which know more, can read it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::serve {

struct VersionShare {
  std::string record;        // of the model's version
  std::uint32_t number = 0;  // what clients call it
  std::uint32_t percent = 100;
  bool operator==(const VersionShare&) const = default;
};

// How many replicas there are to be, by the requests that are in progress. Times in milliseconds.
struct Scaling {
  std::uint32_t least = 1, most = 0;       // most 0: their number does not change by itself
  double target = 2;                       // requests in progress for each replica
  std::int64_t window = 5'000;             // whose average counts
  std::int64_t up = 1'000, down = 60'000;  // how long there must be more, or less, to do
  bool operator==(const Scaling&) const = default;
};

// What is to answer under one name.
struct Deployment {
  std::string name;
  std::vector<VersionShare> versions;
  std::vector<VersionShare> shadows;  // they get copies of so many of the requests; nobody sees their answers
  std::uint32_t replicas = 1;         // in each gateway
  Scaling scaling;
  std::int64_t batch_rows = 0, batch_delay_us = 0;
  std::uint32_t queue = 1000;
  std::int64_t timeout_ms = 30'000;
  std::string python;  // the interpreter; empty: python3, and that only where the build has no backend
  // What the cluster reserves for each replica; nothing: they run beside the gateway.
  double cpus = 0, gpus = 0, memory = 0;
  std::string node;  // the only one that may have them

  bool is_placed() const { return cpus > 0 || gpus > 0 || memory > 0 || !node.empty(); }
  // One version in this way need not be loaded again for the other.
  bool is_served_like(const Deployment& other) const;
  bool operator==(const Deployment&) const = default;

  template <class Archive>
  void serialize(Archive& archive) {
    std::string text = to_text();
    archive(text);
    from_text(text);
  }

 private:
  std::string to_text() const;
  void from_text(const std::string& text);
};

struct Wanted {
  std::uint64_t generation = 0;  // grows with each change
  std::vector<Deployment> deployments;
};

struct GatewayOptions {
  std::string host = "127.0.0.1";
  std::uint16_t port = 8000;
  std::string key;                           // empty: none is asked for
  std::string certificate, certificate_key;  // files on the gateway's node; empty: plain HTTP
  std::string access_log;                    // a file there; empty: none

  bool operator==(const GatewayOptions&) const = default;
  template <class Archive>
  void serialize(Archive& archive) {
    std::string text = to_text();
    archive(text);
    from_text(text);
  }

 private:
  std::string to_text() const;
  void from_text(const std::string& text);
};

struct VersionCounts {
  std::string deployment;
  std::uint32_t number = 0;
  bool is_shadow = false;
  std::uint32_t replicas = 0;  // that can compute now
  std::uint64_t answered = 0, failed = 0;
};

struct DeploymentState {
  std::string name;
  std::uint64_t generation = 0;  // that it was last asked for
  bool is_live = false;          // that is what answers
  std::string failure;           // why it is not, and will not be
};

struct GatewayView {
  std::uint64_t generation = 0;
  std::string address;  // "http://127.0.0.1:8000"; empty: it does not listen
  std::string failure;  // why
  std::vector<DeploymentState> deployments;
  std::vector<VersionCounts> counts;
};

}  // namespace troupe::serve
