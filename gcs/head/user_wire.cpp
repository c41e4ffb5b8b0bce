#include "gcs/head/user_wire.h"

#include <capnp/message.h>
#include <capnp/serialize-packed.h>
#include <kj/debug.h>
#include <kj/io.h>

#include "gcs/head/wire.h"

namespace troupe::gcs {

Role read(wire::Role from) {
  static_assert(static_cast<int>(wire::Role::ADMINISTRATOR) == static_cast<int>(Role::administrator));
  KJ_REQUIRE(from <= wire::Role::ADMINISTRATOR, "unknown role");
  return static_cast<Role>(from);
}

Share read(wire::Share::Reader from) {
  return {text(from.getUser()), {from.getJob()}, from.getAllowsCalls()};
}

User read(wire::User::Reader from) {
  User user{text(from.getName()), read(from.getRole()), text(from.getAccount()), from.getRevoked(),
            from.getCreatedUnixMs()};
  for (auto share : from.getShares()) user.shares.push_back(read(share));
  return user;
}

void write(wire::User::Builder to, const User& from) {
  to.setName(text(from.name));
  to.setRole(static_cast<wire::Role>(from.role));
  to.setAccount(text(from.account));
  to.setRevoked(from.is_revoked);
  to.setCreatedUnixMs(from.created);
  auto shares = to.initShares(static_cast<unsigned>(from.shares.size()));
  for (unsigned i = 0; i < shares.size(); ++i) {
    shares[i].setUser(text(from.shares[i].user));
    shares[i].setJob(from.shares[i].job.value);
    shares[i].setAllowsCalls(from.shares[i].allows_calls);
  }
}

std::string encode_user(const User& user) {
  capnp::MallocMessageBuilder message;
  auto record = message.initRoot<wire::UserRecord>();
  write(record.initUser(), user);
  record.setSerial(text(user.serial));
  record.setOldSerial(text(user.old_serial));
  record.setOldUntilUnixMs(user.old_until);
  kj::VectorOutputStream packed;
  capnp::writePackedMessage(packed, message);
  return {packed.getArray().asChars().begin(), packed.getArray().size()};
}

User decode_user(const std::string& record) {
  kj::ArrayInputStream packed(kj::arrayPtr(record.data(), record.size()).asBytes());
  capnp::PackedMessageReader message(packed);
  auto from = message.getRoot<wire::UserRecord>();
  KJ_REQUIRE(from.getVersion() == 1, "unknown version");
  User user = read(from.getUser());
  user.serial = text(from.getSerial());
  user.old_serial = text(from.getOldSerial());
  user.old_until = from.getOldUntilUnixMs();
  return user;
}

}  // namespace troupe::gcs
