@0xd4a91f6c83b7e25b;
# Backups of a running cluster (docs/design/recovery.md).

using Cxx = import "/capnp/c++.capnp";
using Users = import "users.capnp";
$Cxx.namespace("troupe::wire");

interface BackupSource {
  read @0 () -> (bytes :Data);  # Returns the next part of the archive (gcs/backup/archive.h), or nothing at its end.
}

interface BackupAdmin extends(Users.UsersAdmin) {
  # Head.admin returns this.
  backup @0 () -> (source :BackupSource);
}
