// Converts users between their wire types, their records in the store, and the user table's types. Any thread
// may call these functions. Reading throws if a value is out of range.
#pragma once

#include "core/protocol/users.capnp.h"
#include "gcs/access/users.h"

namespace troupe::gcs {

Role read(wire::Role from);
Share read(wire::Share::Reader from);
User read(wire::User::Reader from);
void write(wire::User::Builder to, const User& from);  // It omits the serial numbers.

std::string encode_user(const User& user);
User decode_user(const std::string& record);

}  // namespace troupe::gcs
