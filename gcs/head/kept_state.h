// What a head takes over from the earlier heads of its store. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "gcs/control_store/records.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

enum class KeptState : std::uint8_t {
  nothing,         // The store is discarded with the head.
  durable_actors,  // The cluster belongs to one program, and the next program gets its durable actors.
  everything,
};

// Removes the cluster's ID from the tables, and returns it. An empty store gets `new_id`, and any other store
// without an ID gets `earlier_id`.
std::string take_cluster_id(Tables& tables, const std::string& new_id, const std::string& earlier_id,
                            Batch& repairs);
Write encode_cluster_id(const std::string& id);

// Like decode(), but erases all records except for the durable actors of users' programs, and their jobs. The
// jobs have ended, and the actors have no process, even if the last head has crashed.
Snapshot decode_durable_actors(Tables& tables, Batch& repairs);

}  // namespace troupe::gcs
