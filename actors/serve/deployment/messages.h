// The messages between the controller and the gateways. The controller's state is stored as JSON, so that
// later releases with more fields can read it.
#pragma once

#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/serve/deployment/filter_options.h"
#include "actors/serve/engine/engine_options.h"

namespace troupe::serve {

struct VersionShare {
  std::string record;        // The blob that describes the model version.
  std::uint32_t number = 0;  // The version number that clients use.
  std::uint32_t percent = 100;
  std::string format{}, file{};  // A ModelChoice. They are empty in deployments of revision 1.
  bool operator==(const VersionShare&) const = default;
};

// Scales the number of replicas by the requests in progress. Times are in milliseconds.
struct Scaling {
  std::uint32_t min = 1, max = 0;          // A `max` of 0 disables autoscaling.
  double target = 2;                       // The requests in progress per replica.
  std::int64_t window = 5'000;             // The period over which the load is averaged.
  std::int64_t up = 1'000, down = 60'000;  // How long the load must stay higher or lower.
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

// The model versions and settings that are served under one name.
struct Deployment {
  std::string name;
  std::vector<VersionShare> versions;
  std::vector<VersionShare> shadows;  // They get copies of requests, and their responses are discarded.
  std::uint32_t replicas = 1;         // Per gateway.
  Scaling scaling;
  std::int64_t batch_rows = 0, batch_delay_us = 0;
  std::uint32_t queue = 1000;
  std::int64_t timeout_ms = 30'000;
  std::string python;  // The interpreter. If it is empty, python3 runs the formats without a native backend.
  // The resources to reserve for each replica. Without any, the replicas run on the gateway's node.
  double cpus = 0, gpus = 0, memory = 0;
  std::string node;  // If it is set, the replicas run only on this node.
  // A stored deployment of revision 1 was not rejected for a programming error in its warm-up, and has no
  // `requirements`. It keeps loading as it did. Up to revision 2, each replica has one instance of each
  // Triton model.
  std::uint32_t revision = 3;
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
  FilterOptions filter;
  std::uint32_t max_concurrency = 0;  // For each replica. 0 selects the default of its engine.
  bool verifies_batches = true;
  std::string file;                 // The model among the files of each version, if the user has named it.
  std::vector<std::string> ignore;  // Shell patterns of the files and weights that may stay unused.
  std::string text_options;         // The defaults of a Hugging Face model's parameters as JSON, or empty.
  std::vector<std::string> models;  // The other names under which the models of a Triton repository answer.
  std::string
      route_prefix;     // The paths of an application start with it. If it is empty, only handles reach it.
  std::string members;  // The options of single members as JSON (members.h), or empty.
  std::optional<std::uint32_t>
      retries;  // For a request whose replica exits. The default depends on the format.
  // While `replicas` has this value, each Triton model has the instances that its configuration asks for.
  std::uint32_t derived_replicas = 0;
  bool has_derived_batching =
      false;                     // Release 0.4 stored the batching of a Triton repository with the settings.
  bool has_chosen_gpus = false;  // Otherwise, an update that keeps the settings decides again.

  std::vector<std::string> aliases() const;  // Its adapters and its models.
  bool is_placed() const { return cpus > 0 || gpus > 0 || memory > 0 || !node.empty(); }
  // Returns whether a version that is loaded for this deployment can serve the other without a reload.
  bool is_served_like(const Deployment& other) const;
  bool operator==(const Deployment&) const = default;
};

struct ApiKeys {
  std::string text;         // The content of the key file when it was deployed. Empty: no key is required.
  std::string file;         // Its absolute path, or empty.
  std::uint32_t owner = 0;  // The user id of its owner.
  bool operator==(const ApiKeys&) const = default;
};

struct Wanted {
  std::uint64_t generation = 0;  // It increases with each change.
  std::vector<Deployment> deployments;
  ApiKeys keys{};  // The current keys of the gateway that receives this, if it has any.
};

struct GatewayOptions {
  std::string host = "127.0.0.1";
  std::uint16_t port = 8000;
  ApiKeys keys;
  std::string certificate, certificate_key;  // Files on the gateway's node, or empty for plain HTTP.
  std::string access_log;                    // A file on that node, or empty for no log.
  std::uint16_t grpc_port = 0;               // 0: gRPC is off.
  std::vector<std::string> cors_origins;
  bool is_movable = false;  // The user has not chosen its node. Only the controller sets it.

  bool operator==(const GatewayOptions&) const = default;
};

// These two messages travel and are stored as JSON.
std::string to_text(Deployment& message);
std::string to_text(GatewayOptions& message);
void from_text(const std::string& text, Deployment& message);
void from_text(const std::string& text, GatewayOptions& message);

template <class Archive, class Message>
  requires std::same_as<Message, Deployment> || std::same_as<Message, GatewayOptions>
void serialize(Archive& archive, Message& message) {
  std::string text = to_text(message);
  archive(text);
  from_text(text, message);
}

struct VersionCounts {
  std::string deployment;
  std::uint32_t number = 0;
  bool is_shadow = false;
  std::uint32_t replicas = 0;  // The number that are ready.
  std::uint64_t answered = 0, failed = 0;
  std::string member{};  // If it is not empty, these are the counts of one member of the version.
};

struct DeploymentState {
  std::string name;
  std::uint64_t generation = 0;  // The generation that was last requested.
  bool is_live = false;          // That generation is being served.
  std::string failure;           // Why it cannot become live.
  std::string note{};            // What an update waits for, a warm-up warning, or missing replicas.
  bool is_unavailable = false;   // A live version has no replica, and cannot load one.
  std::string regression{};      // Why the live version should be rolled back, or empty.
};

struct GatewayView {
  std::uint64_t generation = 0;
  std::string address;  // For example "http://127.0.0.1:8000". It is empty if the gateway is not listening.
  std::string failure;  // Why it is not listening.
  std::string grpc_address;
  ApiKeys keys;  // The last ones that it was given.
  std::vector<DeploymentState> deployments;
  std::vector<VersionCounts> counts;
};

}  // namespace troupe::serve
