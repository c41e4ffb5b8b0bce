// Determines which ranks hold the same part of a parameter, and how ZeRO divides it among them.
//
// Owner: the engine. Thread: the rank's. Errors: CollectiveError.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "troupe/torch_parallel/mesh.h"

namespace troupe::train::detail {

// Parameters of one kind have their gradients summed over the same groups. If the model is not divided, all
// parameters have the default kind.
struct SharingKind {
  bool is_split = false, is_expert = false;
  std::set<std::uint32_t> pipeline_ranks = {};  // It is empty unless several of them hold the parameter.

  bool operator<(const SharingKind& other) const {
    return std::tie(is_split, is_expert, pipeline_ranks) <
           std::tie(other.is_split, other.is_expert, other.pipeline_ranks);
  }
};

// The holders form a grid, as the ranks of a Topology do.
struct Sharing {
  std::uint32_t shard = 0, shards = 1, replica = 0, replicas = 1;
  Channel shard_channel, replica_channel;
};

class Channels {
 public:
  explicit Channels(std::shared_ptr<const DeviceMesh> mesh) : mesh_(std::move(mesh)) {}

  // All ranks must ask for the same kinds before connect(). The reference stays valid.
  Sharing& sharing(const SharingKind& kind) { return sharings_[kind]; }

  void connect(const Topology& topology, bool uses_zero) {
    all.open(topology.all, topology.ranks);
    if (mesh_->layout().divides_model()) {
      for (const auto& [name, group] : mesh_->groups()) group.open(topology);
      for (auto& [kind, sharing] : sharings_) connect_in_mesh(kind, sharing, topology, uses_zero);
      return;
    }
    Sharing& only = sharing({});
    std::tie(only.shard, only.shards, only.replica, only.replicas) =
        std::tie(topology.shard, topology.shards, topology.replica, topology.replicas);
    only.shard_channel.open(topology.shard_group, topology.shards);
    only.replica_channel.open(topology.replica_group, topology.replicas);
  }

  void wait_for_shards() {
    for (auto& [kind, sharing] : sharings_) sharing.shard_channel.wait();
  }
  void wait_for_replicas() {
    for (auto& [kind, sharing] : sharings_) sharing.replica_channel.wait();
  }
  void confirm() {
    for_each([](const std::string&, Channel& channel) { channel.confirm(); });
  }
  void drain() {
    for_each([](const std::string&, Channel& channel) { channel.drain(); });
  }
  // Returns the bytes since the last call, by dimension. Parameters and gradients count as "data".
  std::map<std::string, double> take_bytes_sent() {
    std::map<std::string, double> bytes;
    for_each([&](const std::string& name, Channel& channel) { bytes[name] += channel.take_bytes_sent(); });
    return bytes;
  }

  Channel all;

 private:
  template <class Visit>
  void for_each(Visit visit) {
    visit("data", all);
    for (auto& [kind, sharing] : sharings_) {
      visit("data", sharing.shard_channel);
      visit("data", sharing.replica_channel);
    }
    for (const auto& [name, group] : mesh_->groups()) visit(name, group.channel());
  }

  // ZeRO shards along the data and context dimensions. The other holders are replicas.
  void connect_in_mesh(const SharingKind& kind, Sharing& sharing, const Topology& topology,
                       bool uses_zero) const {
    using Key = DeviceMesh::Key;
    auto is_alone = [&](const MeshPosition& at) {
      return !kind.pipeline_ranks.empty() && !kind.pipeline_ranks.contains(at.pipeline);
    };
    MeshGroup shards = mesh_->group_by([&](const MeshPosition& at) {
      std::uint32_t part = kind.is_expert ? at.expert : 0;
      return Key{at.pipeline, at.tensor, uses_zero ? part : at.batch};
    });
    MeshGroup replicas = mesh_->group_by([&](const MeshPosition& at) {
      if (is_alone(at)) return Key{at.pipeline, at.tensor, at.batch, 0};
      std::uint32_t part = kind.is_expert ? at.expert : 0;
      return Key{kind.pipeline_ranks.empty() ? at.pipeline : 0, kind.is_split ? at.tensor : 0,
                 uses_zero ? at.batch : part};
    });
    sharing.shard = static_cast<std::uint32_t>(shards.rank());
    sharing.shards = static_cast<std::uint32_t>(shards.size());
    sharing.replica = static_cast<std::uint32_t>(replicas.rank());
    sharing.replicas = static_cast<std::uint32_t>(replicas.size());
    sharing.shard_channel.open(shards.open(topology), sharing.shards);
    sharing.replica_channel.open(replicas.open(topology), sharing.replicas);
  }

  std::shared_ptr<const DeviceMesh> mesh_;
  std::map<SharingKind, Sharing> sharings_;
};

}  // namespace troupe::train::detail
