// Connects the ranks that hold the same part of a parameter.
//
// Owner: the engine. Thread: the rank's. Errors: CollectiveError.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "troupe/torch_parallel/mesh.h"

namespace troupe::train::detail {

// This rank's place in the grid of SharingGroups.
struct Sharing {
  std::uint32_t shard = 0, shards = 1, replica = 0, replicas = 1;
  bool is_on_all_ranks = true;
  Channel shard_channel, replica_channel;
};

class Channels {
 public:
  explicit Channels(std::shared_ptr<const DeviceMesh> mesh) : mesh_(std::move(mesh)) {}

  // All ranks must ask for the same kinds before connect(). The reference stays valid.
  Sharing& sharing(const SharingKind& kind) { return sharings_[kind]; }

  void connect(const Topology& topology, const ParallelLayout& layout) {
    all.open(topology.all, topology.ranks);
    for (const auto& [name, group] : mesh_->groups()) {
      if (group.size() > 1) group.open(topology);
    }
    for (auto& [kind, sharing] : sharings_)
      connect(sharing, sharing_groups(layout, topology.zero_groups, kind), topology);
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

  static void connect(Sharing& sharing, const SharingGroups& groups, const Topology& topology) {
    MeshGroup shards(groups.shards, topology.rank);
    MeshGroup replicas(groups.replicas, topology.rank);
    sharing.is_on_all_ranks = shards.size() * replicas.size() == topology.ranks;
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
