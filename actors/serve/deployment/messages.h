// What the controller and the gateways tell each other. What the controller keeps is written as JSON, so that
// later versions, which know more, can read it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actors/serve/engine/engine_options.h"

namespace troupe::serve {

struct VersionShare {
  std::string record;        // of the model's version
  std::uint32_t number = 0;  // what clients call it
  std::uint32_t percent = 100;
  std::string format{}, file{};  // A ModelChoice. They are empty in deployments of revision 1.
  bool operator==(const VersionShare&) const = default;
};

// How many replicas there are to be, by the requests that are in progress. Times in milliseconds.
struct Scaling {
  std::uint32_t min = 1, max = 0;          // most 0: their number does not change by itself
  double target = 2;                       // requests in progress for each replica
  std::int64_t window = 5'000;             // whose average counts
  std::int64_t up = 1'000, down = 60'000;  // how long there must be more, or less, to do
  bool operator==(const Scaling&) const = default;
};

// When a new version is rolled back because of its errors.
struct RollbackRule {
  bool is_enabled = true;
  double increase = 0.05;  // The increase of the error rate that is tolerated.
  std::uint32_t min_errors = 5;
  std::int64_t window_ms = 300'000;
  bool operator==(const RollbackRule&) const = default;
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
  // A stored deployment of revision 1 was not rejected for a programming error in its warm-up, and has no
  // `requirements`. It keeps loading as it did.
  std::uint32_t revision = 2;
  std::map<std::string, std::string> env;
  std::string requirements;  // The file to install, in those versions that have it.
  std::int64_t load_timeout_ms = 600'000;
  std::int64_t warmup_timeout_ms = 600'000;
  std::int64_t hang_timeout_ms = 0;  // 0: it follows from timeout_ms.
  std::int64_t stream_timeout_ms = 3'600'000;
  bool warms_up = true;
  std::vector<std::string> warmup_blobs;  // Each has one request as JSON.
  std::string replay = "safe";            // Or "all" or "none".
  RollbackRule rollback;
  EngineOptions engine;
  std::uint32_t max_concurrency = 0;  // For each replica. 0 selects the default of its engine.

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

struct ApiKeys {
  std::string text;         // The content of the key file when it was deployed. Empty: no key is required.
  std::string file;         // Its absolute path, or empty.
  std::uint32_t owner = 0;  // The user id of its owner.
  bool operator==(const ApiKeys&) const = default;
};

struct Wanted {
  std::uint64_t generation = 0;  // grows with each change
  std::vector<Deployment> deployments;
  ApiKeys keys{};  // The current keys of the gateway that receives this, if it has any.
};

struct GatewayOptions {
  std::string host = "127.0.0.1";
  std::uint16_t port = 8000;
  ApiKeys keys;
  std::string certificate, certificate_key;  // files on the gateway's node; empty: plain HTTP
  std::string access_log;                    // a file there; empty: none
  std::uint16_t grpc_port = 0;               // 0: gRPC is off.
  std::vector<std::string> cors_origins;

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
  std::string note{};            // What an update waits for, a warning of its trial, or missing replicas.
  bool is_unavailable = false;   // A live version has no replica, and cannot load one.
  std::string regression{};      // Why the live version should be rolled back, or empty.
};

struct GatewayView {
  std::uint64_t generation = 0;
  std::string address;  // "http://127.0.0.1:8000"; empty: it does not listen
  std::string failure;  // why
  std::string grpc_address;
  ApiKeys keys;  // The last ones that it was given.
  std::vector<DeploymentState> deployments;
  std::vector<VersionCounts> counts;
};

}  // namespace troupe::serve
