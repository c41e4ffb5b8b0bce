#include "tools/config/fleet_providers.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <functional>

#include "actors/support/checked.h"
#include "core/blobs/hash.h"
#include "core/config/cluster_file.h"
#include "core/config/home.h"
#include "core/config/host_id.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "gcs/providers/kubernetes/provider.h"
#include "gcs/providers/local.h"
#include "gcs/providers/slurm.h"
#include "gcs/providers/slurm_options.h"

namespace troupe::tools {
namespace {

// Returns the clusters that sbatch uses if its command line names none.
std::string clusters_from_environment() {
  for (const char* name : {"SLURM_CLUSTERS", "SBATCH_CLUSTERS"}) {
    const char* value = std::getenv(name);
    if (value == nullptr) continue;
    if (std::string(value) == "all")
      throw_failure(ErrorKind::invalid_argument,
                    fmt::format("{} must list the Slurm clusters by name, got \"all\"", name));
    return value;
  }
  return {};
}

// Slurm nodes get their own home directory, with the token and the address of this head or its successor.
std::shared_ptr<gcs::Provider> make_slurm(const FleetFile& file, const HeadPlace& place) {
  std::string home = place.state + "/slurm";
  checked(make_private_directory(home));
  checked(replace_file(home + "/token", place.token.hex() + "\n"));
  checked(write_cluster_file(home, {place.address, ::getpid(), host_id(), place.state}));
  // This tag is short, is the same for every head with this state directory, and reveals no secret.
  std::string mark = std::to_string(std::hash<std::string>()(place.token.hex() + place.state)).substr(0, 6);
  bool is_here = place.address.rfind("127.", 0) == 0;
  return std::make_shared<gcs::SlurmProvider>(
      gcs::SlurmNode{"", "troupe-" + mark + "-", own_executable(), home, is_here ? "127.0.0.1" : "auto"},
      gcs::slurm_clusters(file.types, clusters_from_environment()));
}

gcs::kubernetes::Cluster cluster_of_pods(const FleetFile& file, const HeadPlace& place) {
  std::string head = file.head_for_pods.empty() ? place.address : file.head_for_pods;
  if (head.starts_with("0.0.0.0:") || head.starts_with("[::]:"))
    throw_failure(
        ErrorKind::invalid_argument,
        fmt::format("pods cannot reach the head at {}; set a reachable address with \"kubernetes: {{head: "
                    "'HOST:PORT'}}\" in the --autoscale file",
                    head));
  return {hash_of(place.token.hex() + place.state).substr(0, 8), head, place.token.hex()};
}

}  // namespace

std::shared_ptr<const gcs::FleetOptions> make_fleet(const FleetFile& file, const HeadPlace& place) {
  auto fleet = std::make_shared<gcs::FleetOptions>();
  fleet->types = file.types;
  fleet->rules = file.rules;
  // Nodes follow the cluster file if it names this head. Otherwise, they get this head's fixed address.
  auto find_head = [home = place.home, address = place.address]() -> std::vector<std::string> {
    auto current = read_cluster_file(home);
    if (current && current->address == address) return {};
    return {"--head", address};
  };
  fleet->engines["local"] = std::make_shared<gcs::LocalProvider>(
      gcs::LocalProvider::Options{own_executable(), place.state + "/nodes", find_head});
  bool has_slurm = std::any_of(file.types.begin(), file.types.end(),
                               [](const gcs::NodeType& type) { return type.engine == "slurm"; });
  std::error_code none;
  // A previous head may have left nodes in Slurm even if no type uses it now.
  if (has_slurm || std::filesystem::exists(place.state + "/slurm", none))
    fleet->engines["slurm"] = make_slurm(file, place);
  if (file.kubernetes)
    fleet->engines["kubernetes"] =
        std::make_shared<gcs::kubernetes::KubernetesProvider>(*file.kubernetes, cluster_of_pods(file, place));
  return fleet;
}

}  // namespace troupe::tools
