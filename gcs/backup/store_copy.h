// Reads and replaces all records in a head's Redis, whatever tables they belong to. The keys that say which
// head owns the store are not records.
//
// Thread: any that may block. Each call has a connection of its own, and does not disturb a running head.
// Errors: unavailable if Redis cannot be reached, refuses a command, or does not respond in time.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "gcs/store/redis_url.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

// The entries of each table and each journal, by the name of its hash without the common prefix.
using StoreCopy = std::map<std::string, std::vector<Entry>>;

// Returns the records of one moment.
Result<StoreCopy> copy_store(const RedisAddress& address);

enum class StoreUse { empty, has_records, has_active_head };
Result<StoreUse> inspect_store(const RedisAddress& address);

// Replaces all records in one transaction.
Result<void> replace_store(const RedisAddress& address, const StoreCopy& copy);

}  // namespace troupe::gcs
